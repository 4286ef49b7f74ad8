#!/bin/bash
# SQLite 3.53.4 turns 3 * 1.1 into the text 3.3000000000000003, and SQLite 3.40.1 into 3.3.
# If an index has such a text, the version that did not write the row misses it without an error.
# Each version calls its own file intact, and the file of the other one damaged.
. "$(dirname "$0")/box.sh"
micromamba create -qy -p "$box/new" -c conda-forge sqlite=3.53.4 >/dev/null || exit 2
sqlite_shell
old() { sqlite3 "$@"; }
new() { env -u LD_LIBRARY_PATH new/bin/sqlite3 "$@"; }
show() {
    for writer in old new; do
        $writer $writer.db 'CREATE TABLE price(net REAL, gross TEXT AS (net * 1.1));
            CREATE INDEX by_gross ON price(gross); INSERT INTO price VALUES(3)'
        for reader in old new; do
            gross=$($reader $writer.db 'SELECT gross FROM price NOT INDEXED')
            found=$($reader $writer.db "SELECT count(*) FROM price WHERE gross = '$gross'")
            echo "$writer writes, $reader reads $gross and finds $found: $($reader $writer.db 'PRAGMA integrity_check')"
        done
    done
}
expect 'old writes, old reads 3.3 and finds 1: ok
old writes, new reads 3.3000000000000003 and finds 0: row 1 missing from index by_gross
new writes, old reads 3.3 and finds 0: row 1 missing from index by_gross
new writes, new reads 3.3000000000000003 and finds 1: ok' show
