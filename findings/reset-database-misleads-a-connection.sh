#!/bin/bash
# SQLite 3.40.1 of Debian 12, WAL mode: after SQLITE_DBCONFIG_RESET_DATABASE, schema_version counts from the start again.
# If new migrations reach the former number, an idle connection keeps its old schema. Its DELETE then empties another table.
. "$(dirname "$0")/box.sh"
sqlite_shell
story() {
    sqlite3 app.db <<'SQL' | grep -v 'reset_database\|^wal$'
PRAGMA journal_mode=WAL;
CREATE TABLE drafts(v); CREATE TABLE cache(v); CREATE TABLE orders(v);
SELECT 'before: version ' || schema_version FROM pragma_schema_version;
.connection 1
.open app.db
.dbconfig reset_database on
VACUUM;
.dbconfig reset_database off
CREATE TABLE cache(v); CREATE TABLE orders(v); INSERT INTO cache VALUES(1); INSERT INTO orders VALUES(1);
SELECT 'after: version ' || schema_version FROM pragma_schema_version;
.connection 0
DELETE FROM cache;
.connection 1
SELECT 'cache ' || (SELECT count(*) FROM cache) || ', orders ' || (SELECT count(*) FROM orders);
SQL
}
expect 'before: version 3
after: version 3
cache 1, orders 0' story
