#!/bin/bash
# SQLite 3.40.1: beside a healthy writer, a SELECT now and then fails with "attempt to write a readonly database". The
# reader cannot write the -shm, as a user with read access alone; readonly_shm=1 gives the same. Nobody has crashed, and
# the busy timeout does not help. A reader that meets a half-written wal-index header asks whether a writer is at work.
# If that writer has just finished, the reader concludes that a recovery is due. The next SELECT succeeds.
# This is a race, so the script needs two cores, and reads for up to two minutes.
. "$(dirname "$0")/box.sh"
sqlite_shell
sqlite3 app.db 'PRAGMA journal_mode=WAL; CREATE TABLE t(n); INSERT INTO t VALUES(0)' >/dev/null
yes 'UPDATE t SET n = n + 1;' | sqlite3 -cmd '.timeout 5000' -cmd 'PRAGMA synchronous=OFF' app.db &
writer=$!
trap 'kill $writer; leave' EXIT
until [ -s app.db-wal ]; do sleep 0.1; done
reader=(sqlite3 -cmd '.timeout 5000' 'file:app.db?mode=ro&readonly_shm=1')
read_until_error() {
    yes 'SELECT n FROM t;' | timeout 120 "${reader[@]}" -bail 2>&1 >/dev/null | sed 's/.* near line [0-9]*: //'
    "${reader[@]}" "SELECT 'the next one succeeds' FROM t"
}
expect 'attempt to write a readonly database (8)
the next one succeeds' read_until_error
