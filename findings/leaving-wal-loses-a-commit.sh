#!/bin/bash
# SQLite 3.40.1 of Debian 12: a connection that leaves WAL mode keeps the pages that it has cached before another one's commit.
# Its next write puts such a page back. The other commit's row is gone, and only its index entry is left.
. "$(dirname "$0")/box.sh"
sqlite_shell
sqlite3 app.db 'PRAGMA journal_mode=WAL; CREATE TABLE orders(id); CREATE INDEX by_id ON orders(id); INSERT INTO orders VALUES(1)' >/dev/null
story() {
    sqlite3 app.db <<'SQL'
SELECT 'read: ' || group_concat(id) FROM orders NOT INDEXED;
.system sqlite3 app.db "INSERT INTO orders VALUES(2)"
PRAGMA journal_mode=DELETE;
INSERT INTO orders VALUES(3);
SQL
    sqlite3 app.db "SELECT 'table: ' || group_concat(id) FROM orders NOT INDEXED; SELECT 'index: ' || group_concat(id) FROM orders WHERE id > 0"
}
expect 'read: 1
delete
table: 1,3
index: 1,2,3' story
