#!/bin/bash
# SQLite 3.40.1 on a thin volume: commits that were synced to the WAL are lost by a checkpoint that reports success.
# A reader limits the first checkpoint, so SQLite does not sync the database file, but counts those frames as copied.
# The kernel then cannot write these pages, because the volume's pool is full for a moment. The next checkpoint reports
# an error. Its repetition succeeds without copying those frames again, and the WAL is deleted. There is no power cut,
# and synchronous is FULL. Without the reader, the same errors lose nothing. Needs root.
# Seen with ext4 on Linux 7.3, also with SQLite 3.53.4 of conda-forge.
. "$(dirname "$0")/box.sh"
sqlite_shell
mkdir pool disk
mount -t tmpfs -o size=100m none pool
trap 'umount -q disk || true; umount -l pool; leave' EXIT
cat >write.py <<'P'
import os, sqlite3, subprocess, sys
db, reader = (sqlite3.connect('disk/app.db', isolation_level=None) for _ in 'wr')
db.executescript('''PRAGMA journal_mode=WAL; PRAGMA synchronous=FULL; PRAGMA wal_autocheckpoint=0;
    CREATE TABLE orders(x); CREATE TABLE visits(x); PRAGMA wal_checkpoint(TRUNCATE)''')
for _ in range(300):
    db.execute('INSERT INTO orders VALUES(randomblob(3000))')
if sys.argv[1] == 'with':
    reader.executescript('BEGIN; SELECT * FROM visits')
db.execute('INSERT INTO visits VALUES(1)')
def checkpoint():
    try:
        return 'ok' if db.execute('PRAGMA wal_checkpoint').fetchall() else ''
    except sqlite3.OperationalError:
        return 'error'
subprocess.run('sync -f disk; cat /dev/zero >pool/filler', shell=True, stderr=subprocess.DEVNULL)
seen = [checkpoint()]
subprocess.run('sync -f disk; rm pool/filler', shell=True, stderr=subprocess.DEVNULL)
reader.close()
print(sys.argv[1], 'a reader; checkpoints:', *seen, checkpoint(), checkpoint())
db.close()
P
orders() {
    /sbin/mkfs.ext4 -qF -b 4096 -E lazy_itable_init=0,lazy_journal_init=0 pool/image 64M >/dev/null
    fallocate -l 64M pool/image
    mount -o loop pool/image disk
    /sbin/fstrim disk  # free blocks now take no room in the pool
    /usr/bin/python3 write.py "$1"
    umount disk && mount -o loop pool/image disk
    sqlite3 disk/app.db 'SELECT count(*) FROM orders' || true
    umount disk
}
expect 'without a reader; checkpoints: error ok ok
300' orders without
expect 'with a reader; checkpoints: ok error ok
Error: stepping, database disk image is malformed (11)' orders with
