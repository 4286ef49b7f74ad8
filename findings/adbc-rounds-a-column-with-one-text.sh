#!/bin/bash
# Arrow's ADBC driver for SQLite, 0.11.0, rounds the real numbers of a column to seven digits if one row has a text.
# An empty string is enough, as an import of CSV leaves it. An Arrow column has one type, so all values become strings.
# Integers lose digits, too, if they and a real number come before that text. So ORDER BY changes the values.
# The driver gives no error and no warning. CAST(amount AS TEXT) in the query keeps these amounts.
. "$(dirname "$0")/box.sh"
micromamba create -qy -p "$box/env" -c conda-forge python=3.10 libsqlite=3.54.1 pyarrow=24.0.0 \
    adbc-driver-manager=0.11.0 libadbc-driver-sqlite=0.11.0 >/dev/null || exit 2
cat >show.py <<'P'
from adbc_driver_manager import dbapi
with dbapi.connect(driver='env/lib/libadbc_driver_sqlite.so') as db, db.cursor() as cursor:
    def show(title, column, order):
        cursor.execute(f'SELECT id, {column} FROM payment ORDER BY {order}')
        amounts = dict(cursor.fetchall())
        print(f'{title}: {float(amounts[1]):.2f} {float(amounts[2]):.2f}')
    cursor.execute('CREATE TABLE payment(id INTEGER PRIMARY KEY, amount NUMERIC)')
    cursor.execute('INSERT INTO payment VALUES(1, 123456789), (2, 1234567.49)')
    show('only numbers', 'amount', 'id')
    cursor.execute("INSERT INTO payment VALUES(3, '')")
    show('beside an empty text', 'amount', 'id')
    show('in reverse order', 'amount', 'id DESC')
    show('with CAST', 'CAST(amount AS TEXT)', 'id')
P
expect 'only numbers: 123456789.00 1234567.49
beside an empty text: 123456800.00 1234567.00
in reverse order: 123456789.00 1234567.00
with CAST: 123456789.00 1234567.49' env/bin/python show.py
