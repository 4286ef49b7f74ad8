"""Another process holds a lease of fcntl(2) on a file, as a file server does."""
from groups import *


def hold_leases(lab, paths):
    """It gives all up when somebody opens one of the files."""
    holder = lab.spawn([sys.executable, '-c', f"""if 1:
        import fcntl, os, signal
        signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGIO])
        for path in {paths}:
            fcntl.fcntl(os.open(path, os.O_RDONLY), fcntl.F_SETLEASE, fcntl.F_WRLCK)
        print(flush=True), signal.sigwait([signal.SIGIO])"""], 'holder.log', stdout=subprocess.PIPE)
    assert holder.stdout.readline()
    return holder


@case
def a_daemon_starts_beside_a_lease_on_its_files(lab):
    create('a/x.db', 1), lab.cluster()
    for name in 'ship.lock', 'node', 'tanist.toml':
        lab.stop('b'), (holder := hold_leases(lab, ['b/.group-tanist/' + name])), lab.start('b'), holder.wait()


@case
def a_lease_on_a_replicas_file_is_no_difference(lab):
    create('a/x.db', 1), lab.cluster(), eventually(lambda: not any(path.endswith('x.db') for path in lab.open_files('b')))
    holder = hold_leases(lab, ['b/x.db'])
    lab.must('verify', 'a'), holder.wait(), lab.must('switchover', 'a')
    assert 'differs from the pack' not in open('b.log').read()


@case
def a_former_primary_is_not_called_primary_without_a_lease_of_this_boot(lab):
    create('a/x.db'), lab.cluster('abc', *AUTOMATIC), insert(db := lab.connect((old := lab.leader()) + '/x.db'), 1), db.close()
    lab.kill(old), insert(lab.connect(lab.leader() + '/x.db'), 2), os.remove(old + '/.group-tanist/control')  # as after a boot
    assert all(lab.connect(f'file:{old}/x.db?mode={mode}').execute('SELECT tanist_role()').fetchone() == ('fenced',) for mode in ('ro', 'rw'))
