#!/bin/bash
# SQLite 3.40.1: a locked database is reported as "no such column", for a column that exists.
# One connection adds the column, and later holds a lock. Another connection has read the schema before. It finds no such
# column there, and cannot get the lock to read the new schema. The error is then SQLITE_ERROR and not SQLITE_BUSY, so a
# program that retries on SQLITE_BUSY gives up. The same statement works once the lock is gone.
. "$(dirname "$0")/box.sh"
sqlite_shell
cat >ask.py <<'P'
import sqlite3
reader, writer = (sqlite3.connect('app.db', isolation_level=None, timeout=0.1) for _ in 'rw')
def ask(column):
    try:
        print(column, reader.execute(f'SELECT {column} FROM orders').fetchall())
    except sqlite3.Error as error:
        print(column, error.sqlite_errorname, error)
reader.executescript('CREATE TABLE orders(id); INSERT INTO orders VALUES(7)')
writer.executescript('ALTER TABLE orders ADD price DEFAULT 5; BEGIN EXCLUSIVE')
ask('id'), ask('price'), writer.execute('COMMIT'), ask('price')
P
expect 'id SQLITE_BUSY database is locked
price SQLITE_ERROR no such column: price
price [(5,)]' /usr/bin/python3 ask.py
