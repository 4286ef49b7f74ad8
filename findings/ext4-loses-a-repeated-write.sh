#!/bin/bash
# ext4 of Linux 6.18.44 on a thin volume: data that is written again after a failed fsync, and synced with success, reads
# as zeros once it leaves the cache. The first fsync fails because the volume's pool is full for a moment. The blocks are
# new, and their extent stays marked as unwritten. If the pages leave the cache before the second write, nothing is lost.
# There is no power cut. Needs root. The kernel cannot be pinned: our tests of such repairs passed on Linux 7.3.
. "$(dirname "$0")/box.sh"
uname -sr
mkdir pool disk
mount -t tmpfs -o size=100m none pool
trap 'umount -q disk || true; umount -l pool; leave' EXIT
cat >write.py <<'P'
import os, subprocess, sys
file = os.open('disk/file', os.O_RDWR | os.O_CREAT)
def write_and_sync():
    for at in range(0, 1 << 20, 4096):
        os.pwrite(file, b'x' * 4096, at)
    try:
        os.fsync(file)
        return 'ok'
    except OSError:
        return 'error'
subprocess.run('sync -f disk; cat /dev/zero >pool/filler', shell=True, stderr=subprocess.DEVNULL)
first = write_and_sync()
os.remove('pool/filler')
if sys.argv[1] == 'dropped':
    os.posix_fadvise(file, 0, 0, os.POSIX_FADV_DONTNEED)
print(f'cache {sys.argv[1]}; fsync:', first, write_and_sync())
P
twice() {
    /sbin/mkfs.ext4 -qF -b 4096 -E lazy_itable_init=0,lazy_journal_init=0 pool/image 64M >/dev/null
    fallocate -l 64M pool/image
    mount -o loop pool/image disk
    /sbin/fstrim disk  # free blocks now take no room in the pool
    /usr/bin/python3 write.py "$1"
    umount disk && mount -o loop pool/image disk
    echo "$(tr -cd x <disk/file | wc -c) of $(wc -c <disk/file) bytes are as written"
    umount disk
}
expect 'cache dropped; fsync: error ok
1048576 of 1048576 bytes are as written' twice dropped
expect 'cache kept; fsync: error ok
0 of 1048576 bytes are as written' twice kept
