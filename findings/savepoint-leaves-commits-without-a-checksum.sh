#!/bin/bash
# SQLite 3.40.1 of Debian 12, synchronous=FULL: after ROLLBACK TO in a transaction that outgrew the cache, the commit has no valid checksum.
# Its own connection sees it. A copy of file and WAL, as a snapshot makes it, lacks that commit and all later ones.
. "$(dirname "$0")/box.sh"
sqlite_shell
rows() { # CACHE_PAGES
    rm -f ./*.db*
    sqlite3 live.db <<SQL | tail -n 1
PRAGMA journal_mode=WAL; PRAGMA synchronous=FULL; PRAGMA cache_size=$1;
CREATE TABLE t(v); CREATE TABLE big(b); CREATE TABLE u AS SELECT 0 AS v;
BEGIN; INSERT INTO t VALUES(1);
SAVEPOINT s; INSERT INTO big VALUES(randomblob(90000)); INSERT INTO big VALUES(randomblob(90000)); UPDATE big SET b = randomblob(90000);
ROLLBACK TO s; UPDATE u SET v = 1; COMMIT;
INSERT INTO t VALUES(2);
.system cp live.db copy.db
.system cp live.db-wal copy.db-wal
SELECT 'cache of $1 pages, live: ' || count(*) FROM t;
SQL
    sqlite3 copy.db "SELECT 'cache of $1 pages, copy: ' || count(*) FROM t"
}
story() { rows 500 && rows 5; }
expect 'cache of 500 pages, live: 2
cache of 500 pages, copy: 2
cache of 5 pages, live: 2
cache of 5 pages, copy: 0' story
