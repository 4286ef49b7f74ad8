#!/bin/bash
# libdbi 0.9.0 with its SQLite driver: the order of the tables in a join decides whether a payment is 19.75 or 19.
# Both tables have a column "amount", one INTEGER and one DOUBLE. The query asks only for payment.amount.
# The driver gives it the type of the first table's "amount", and converts the value without an error.
# SQLite's shell answers 19.75 to each query. An alias does not help.
. "$(dirname "$0")/box.sh"
sqlite_shell
debian libdbi1=0.9.0-6 libdbd-sqlite3=0.9.0-11
sqlite3 shop.db 'CREATE TABLE item(id INTEGER, amount INTEGER); INSERT INTO item VALUES(1, 3);
    CREATE TABLE payment(id INTEGER, amount DOUBLE); INSERT INTO payment VALUES(1, 19.75)'
cat >show.py <<'P'
import ctypes as c, subprocess
dbi = c.CDLL('libdbi.so.1', c.RTLD_GLOBAL)
dbi.dbi_conn_new_r.restype = dbi.dbi_conn_query.restype = c.c_void_p
dbi.dbi_result_get_as_string_copy_idx.restype = c.c_char_p
instance = c.c_void_p()
dbi.dbi_initialize_r(b'usr/lib/x86_64-linux-gnu/dbd', c.byref(instance))
db = c.c_void_p(dbi.dbi_conn_new_r(b'sqlite3', instance))
dbi.dbi_conn_set_option(db, b'sqlite3_dbdir', b'.')
dbi.dbi_conn_set_option(db, b'dbname', b'shop.db')
assert dbi.dbi_conn_connect(db) == 0
for rest in 'FROM payment JOIN item', 'FROM item JOIN payment', 'AS paid FROM item JOIN payment':
    query = f'SELECT payment.amount {rest} USING (id)'
    rows = c.c_void_p(dbi.dbi_conn_query(db, query.encode()))
    assert dbi.dbi_result_next_row(rows)
    seen = float(dbi.dbi_result_get_as_string_copy_idx(rows, 1))
    shell = float(subprocess.check_output(['sqlite3', 'shop.db', query]))
    print(f'{rest}: shell {shell:.2f}, libdbi {seen:.2f}, error {dbi.dbi_conn_error(db, None)}')
P
expect 'FROM payment JOIN item: shell 19.75, libdbi 19.75, error 0
FROM item JOIN payment: shell 19.75, libdbi 19.00, error 0
AS paid FROM item JOIN payment: shell 19.75, libdbi 19.00, error 0' python3 show.py
