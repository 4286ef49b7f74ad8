"""The key of encrypt_at_rest is late, gone or replaced."""
import shutil

from groups import *
from sync_cases import A, B


def sealed(node):
    return '--db', node + '/x.db', '--encrypt-at-rest', 'true', '--encrypt-at-rest-key', os.path.abspath(node + '.key')


def sealed_pair(lab, *options, megabytes=0):
    create(A, 1, megabytes=megabytes), os.makedirs('b', exist_ok=True), lab.must('init', A)
    lab.must('log', 'make-key', 'a.key'), shutil.copy('a.key', 'b.key')
    lab.serve('b', *sealed('b'), *options), lab.add(A, 'b'), lab.serve('a', *sealed('a'), *options), become_equal('a', 'b')


def replace_key(lab, node):
    os.remove(node + '.key'), lab.must('log', 'make-key', node + '.key')


@case
def no_key_is_made_in_the_place_of_a_late_secret(lab):
    assert 'is missing' in lab.refusal(*sealed('a'), '--listen', lab.endpoint('a')) and not os.path.exists('a.key')


@case
def a_promotion_archives_with_the_key_of_its_start_and_reports_another_secret(lab):
    sealed_pair(lab, '--archive', lab.folder + '/archive', '--archive-every', '20ms'), replace_key(lab, 'b')
    lab.fail_over(new=B), insert(lab.connect(B), 2), lab.wait_archived(B), eventually(lambda: "key's file" in lab.problems(B))
    lab.must('restore', 'archive', 'out.db', '--key-file', 'a.key'), shows('out.db', 1, 2)


@case
def the_tools_find_the_secret_of_a_replica(lab):
    sealed_pair(lab), insert(lab.waiting(A), 2), lab.must('log', 'verify', B)


@case
def a_service_keeps_secret_what_its_application_asks_for(lab):
    create(A), lab.must('init', A), lab.serve('a', '--db', A)
    with unittest.mock.patch.dict(os.environ, TANIST_ENCRYPT_AT_REST='true'):
        lab.program(A, 'INSERT INTO t VALUES(1)')
    eventually(lambda: 'nothing is encrypted' in lab.problems(A)), lab.stop('a'), lab.serve('a', '--db', A)
    assert not lab.problems(A) and os.path.exists(A + '-tanist/log.key')


@case
def a_half_install_outlasts_a_start_with_the_wrong_secret(lab):
    lab.small_disk('b'), sealed_pair(lab, megabytes=34), lab.stop('a')
    run(A, 'UPDATE ballast SET b = randomblob(1000000); INSERT INTO t VALUES(2)'), lab.serve('a', *sealed('a'))
    eventually(lambda: os.path.exists(B + '-tanist/base/install') and lab.must('status', B)['problem'])
    lab.kill('a', 'b'), subprocess.run('mount -o remount,size=300m b'.split(), check=True), replace_key(lab, 'b')
    assert 'put its file back' in lab.refusal(*sealed('b'), '--listen', lab.endpoint('b'))
    shutil.copy('a.key', 'b.key'), lab.serve('b', '--db', B, '--encrypt-at-rest', 'false'), shows(B, 1, 2)


@case
def doctor_takes_a_wrong_secret_for_no_damage_and_for_no_way_to_restore(lab):
    sealed_pair(lab, '--archive', lab.folder + '/archive'), lab.wait_archived(A), replace_key(lab, 'a')
    said = str(lab.tanist('doctor', A))
    assert 'keep the log' in said and 'does not open' in said, said


@case
def diverged_commits_are_exported_with_an_earlier_secret(lab):
    sealed_pair(lab), insert(db := lab.waiting(A), 2), lab.kill('b'), db.execute('PRAGMA tanist_ack=async'), insert(db, 3), db.close()
    lab.stop('a'), lab.serve('b', *sealed('b')), lab.fail_over(new=B), lab.serve('a', *sealed('a')), shows(A, 1, 2), replace_key(lab, 'a')
    export = 'diverged', 'export', A, *os.listdir(A + '-tanist/diverged'), 'out.db'
    assert 'put its file back' in str(lab.tanist(*export))
    eventually(lambda: 'error' not in lab.tanist(*export, '--key-file', 'b.key'))


@case
def a_refused_secret_is_not_remembered(lab):
    sealed_pair(lab), insert(lab.waiting(A), 2), lab.stop('a'), lab.stop('b'), lab.must('log', 'make-key', 'c.key')
    for node in 'ab':
        lab.refusal(*sealed(node)[:-1], os.path.abspath('c.key'), '--listen', lab.endpoint(node))
        lab.serve(node, '--db', node + '/x.db')
    insert(lab.waiting(A), 3)


@case
def a_daemon_keeps_its_secret_when_it_begins_a_new_log(lab):
    sealed_pair(lab), replace_key(lab, 'b'), shutil.rmtree(B + '-tanist/log')
    eventually(lambda: os.path.exists(B + '-tanist/log')), insert(lab.waiting(A), 2)
    assert "key's file" in lab.problems(B)


def archived_pair(lab):
    sealed_pair(lab, '--archive', lab.folder + '/archive', '--archive-every', '20ms'), lab.wait_archived(A)


def rotate(lab, node):
    lab.stop(node), shutil.rmtree(node + '/x.db-tanist/log'), shutil.copy('new.key', node + '.key'), lab.serve(node, *sealed(node))


@case
def a_replica_reports_another_secret_than_the_archive_has_until_the_rotation_ends(lab):
    archived_pair(lab), lab.must('log', 'make-key', 'new.key'), rotate(lab, 'b')
    eventually(lambda: "this node's key" in lab.problems(B)), insert(lab.waiting(A), 2), lab.must('switchover', A, '--to', lab.endpoint('b'))
    eventually(lambda: "this node's key" in lab.problems(A)), rotate(lab, 'a'), insert(lab.waiting(B), 3), lab.wait_archived(B)
    eventually(lambda: not lab.problems(A) and not lab.problems(B))
    lab.must('restore', 'archive', 'out.db', '--key-file', 'new.key'), shows('out.db', 1, 2, 3)


@case
def a_replica_reports_that_it_lacks_the_secret_of_the_archive(lab):
    archived_pair(lab), lab.stop('b'), lab.serve('b', '--db', B, '--encrypt-at-rest', 'false')
    eventually(lambda: 'would archive nothing' in lab.problems(B))


@case
def the_list_shows_the_gap_of_a_log_that_was_begun_anew(lab):
    create(A, 1), lab.must('init', A), lab.must('log', 'make-key', 'a.key'), lab.must('log', 'make-key', 'new.key')
    lab.serve('a', *sealed('a'), '--archive', lab.folder + '/archive', '--archive-every', '20ms'), lab.wait_archived(A)
    rotate(lab, 'a'), lab.wait_archived(A)
    eventually(lambda: [one['from']['position'][0] for one in lab.must('restore', '--list', 'archive')['histories'][0]['ranges']] == ['1', '2'])


def archive_bases_at(lab, hour):
    lab.wrong_clock(hour * 3600), (before := open('a.log').read().count('a base is archived'))
    eventually(lambda: run(A, 'INSERT INTO t VALUES(2)') or open('a.log').read().count('a base is archived') >= before + 2)


@case
def a_notice_says_that_an_old_key_keeps_files_from_expiring(lab):
    def serve_during(*hours):
        with lab.wrong_clock(hours[0] * 3600):
            lab.serve('a', *sealed('a'), '--archive', os.path.abspath('archive'), '--archive-every', '100ms', '--base-every', '1s', '--keep', '1h')
        [archive_bases_at(lab, hour) for hour in hours]
    create(A, 1), lab.must('init', A), lab.must('log', 'make-key', 'a.key'), serve_during(-5, -2), lab.stop('a')
    shutil.rmtree(A + '-tanist/log'), replace_key(lab, 'a'), serve_during(0)
    eventually(lambda: 'change of the key' in lab.must('status', A)['notice'])
    archive_bases_at(lab, 2), archive_bases_at(lab, 4), eventually(lambda: 'change of the key' not in lab.must('status', A)['notice'])
