#!/bin/bash
# SQLite 3.40.1: a transaction writes two WAL databases. Its COMMIT stores the first, and fails for the second, which has no room.
# If a SELECT is open meanwhile, the connection reads zeros from the first database's new row.
# Its next commit succeeds, and leaves that database malformed. Without the open SELECT all is well.
. "$(dirname "$0")/box.sh"
sqlite_shell
cat >commit.py <<'END'
import resource, sqlite3
resource.setrlimit(resource.RLIMIT_FSIZE, (100000, 100000))
for name in 'closed', 'open':
    db = sqlite3.connect(name + '.db', isolation_level=None)
    db.executescript(f"""ATTACH '{name}-full.db' AS second; PRAGMA journal_mode=WAL;
        CREATE TABLE small(v); CREATE TABLE large(v); CREATE TABLE second.huge(v)""")
    select = db.execute('SELECT name FROM sqlite_master')
    if name == 'closed':
        select.close()
    try:
        db.executescript("BEGIN; INSERT INTO large VALUES(printf('%.5000c', 'x')); INSERT INTO huge VALUES(zeroblob(200000)); COMMIT")
    except sqlite3.Error as error:
        print(name, '- COMMIT:', error, '- zeros read:', db.execute('SELECT v FROM large').fetchone()[0].count(chr(0)), end=' - ')
    db.execute('INSERT INTO small VALUES(1)')
    try:
        print(*sqlite3.connect(name + '.db').execute('PRAGMA integrity_check').fetchone())
    except sqlite3.Error as error:
        print(error)
END
expect 'closed - COMMIT: disk I/O error - zeros read: 0 - ok
open - COMMIT: disk I/O error - zeros read: 4092 - database disk image is malformed' python3 commit.py
