#!/bin/bash
# SQLite 3.53.4 creates a view with ORDER BY in an aggregate. SQLite 3.40.1 then calls the whole database malformed (code 11).
# It refuses unrelated tables, a checkpoint, and DROP VIEW. A function that it does not know does no such harm.
# A known function with one more argument in a CHECK does. With writable_schema it skips what it cannot parse.
. "$(dirname "$0")/box.sh"
micromamba create -qy -p "$box/new" -c conda-forge sqlite=3.53.4 >/dev/null || exit 2
sqlite_shell
migrate() {
    rm -f a.db*
    env -u LD_LIBRARY_PATH new/bin/sqlite3 a.db "PRAGMA journal_mode=WAL; CREATE TABLE t AS SELECT 42 AS v; $1" >/dev/null
}
ask() { for sql; do echo "$sql: $(sqlite3 a.db "$sql" 2>&1 | sed 's/Error: in prepare, //')"; done; }
show() {
    migrate 'CREATE VIEW list AS SELECT group_concat(v ORDER BY v) FROM t'
    ask 'SELECT v FROM t' 'PRAGMA wal_checkpoint' 'DROP VIEW list' 'PRAGMA writable_schema=ON; SELECT v FROM t'
    migrate 'CREATE TABLE other(j CHECK(json_error_position(j) = 0))'
    ask 'SELECT v FROM t'
    migrate 'CREATE TABLE other(j CHECK(json_valid(j, 8)))'
    ask 'SELECT v FROM t'
}
expect 'SELECT v FROM t: malformed database schema (list) - near "ORDER": syntax error (11)
PRAGMA wal_checkpoint: malformed database schema (list) - near "ORDER": syntax error (11)
DROP VIEW list: malformed database schema (list) - near "ORDER": syntax error (11)
PRAGMA writable_schema=ON; SELECT v FROM t: 42
SELECT v FROM t: 42
SELECT v FROM t: malformed database schema (other) - wrong number of arguments to function json_valid() (11)' show
