#!/bin/bash
# lslocks of util-linux 2.38.1, Linux 7.3: a database is locked all the time, and now and then the list lacks that lock.
# It lacks it only while other SQLite programs open and close other databases. The kernel hands out /proc/locks in
# pages, and finds each next page by counting from the top. If locks before that place have ended, it skips as many.
# No error or gap in the numbers shows it. /proc/PID/fdinfo has the lock each time.
# This is a race, so the script looks for up to two minutes.
. "$(dirname "$0")/box.sh"
sqlite_shell
debian util-linux=2.38.1-5+deb12u3 libsmartcols1=2.38.1-5+deb12u3
sqlite3 app.db 'PRAGMA journal_mode=WAL; CREATE TABLE t(n)' >/dev/null
core=$(taskset -pc $$ | sed 's/.*[ ,-]//')  # the kernel lists the newest locks of a core first
mkfifo input
taskset -c "$core" sqlite3 app.db <input >/dev/null &
holder=$!
exec 3>input
echo 'BEGIN IMMEDIATE; INSERT INTO t VALUES(1);' >&3
has_lock() { grep -qs "^lock:.*WRITE.* 120 120$" /proc/$holder/fdinfo/*; }
until has_lock; do sleep 0.1; done
taskset -c "$core" python3 -c '
import sqlite3
while True:
    tenants = [sqlite3.connect(f"tenant{n}.db") for n in range(100)]
    for db in tenants: db.executescript("PRAGMA synchronous=OFF; PRAGMA journal_mode=WAL; PRAGMA schema_version")
    for db in tenants: db.close()' 3>&- &
neighbour=$!
trap 'kill $holder $neighbour; wait; leave' EXIT
look() {
    while [ $SECONDS -lt 120 ]; do
        list=$(lslocks --raw --output PID,MODE,START) || return
        grep -qx "$holder WRITE 120" <<<"$list" && continue
        echo 'lslocks shows no write lock'
        has_lock && echo 'the process has it'
        return
    done
}
expect 'lslocks shows no write lock
the process has it' look
