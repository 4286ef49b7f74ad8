#!/bin/bash
# SQLite 3.40.1 gives the application the error that a VFS returns from SQLITE_FCNTL_COMMIT_PHASETWO, also beside one attached file.
# If the transaction writes two attached files with rollback journals, the same error is dropped, and COMMIT succeeds.
# The failing database is in WAL mode, and takes no part in the super-journal of those two.
. "$(dirname "$0")/box.sh"
sqlite_shell
cat >commit.py <<'END'
import ctypes
sqlite, pointer = ctypes.CDLL('libsqlite3.so.0'), ctypes.c_void_p
db, file = pointer(), ctypes.POINTER(pointer)()
run = lambda sql: sqlite.sqlite3_exec(db, sql.encode(), None, None, None)
sqlite.sqlite3_open(b'main.db', ctypes.byref(db))
run("""PRAGMA journal_mode=WAL; ATTACH 'a.db' AS a; ATTACH 'b.db' AS b;
       CREATE TABLE main.t(x); CREATE TABLE a.t(x); CREATE TABLE b.t(x)""")
FILE_POINTER, COMMIT_PHASETWO, IOERR, NOTFOUND = 7, 22, 10, 12
calls = []

@ctypes.CFUNCTYPE(ctypes.c_int, pointer, ctypes.c_int, pointer)
def file_control(_file, operation, _argument):
    calls.append(operation)
    return IOERR if operation == COMMIT_PHASETWO else NOTFOUND

sqlite.sqlite3_file_control(db, b'main', FILE_POINTER, ctypes.byref(file))
methods = (pointer * 19)(*(pointer * 19).from_address(file[0]))
methods[10] = ctypes.cast(file_control, pointer)
file[0] = ctypes.addressof(methods)
for names in ['main'], ['main', 'a'], ['main', 'a', 'b']:
    run('BEGIN;' + ''.join(f'INSERT INTO {name}.t VALUES(1);' for name in names))
    calls.clear()
    code = run('COMMIT')
    print(*names, '- errors of the VFS:', calls.count(COMMIT_PHASETWO), '- COMMIT returns', code)
sqlite.sqlite3_close(db)
END
expect 'main - errors of the VFS: 1 - COMMIT returns 10
main a - errors of the VFS: 1 - COMMIT returns 10
main a b - errors of the VFS: 1 - COMMIT returns 0' python3 commit.py
