"""A protective step fails for a moment. No event repeats it, so the daemon must."""
import shutil

import archive_cases
from damaged_note_cases import CHANGED, TWO_WALS
from groups import *
from sync_cases import A, B, set_up, start


@case
def a_copied_primary_is_noted_when_the_replica_has_room_again(lab):
    lab.small_disk('b'), create(A, 1), set_up(lab), lab.stop('a'), subprocess.run(['cp', '-a', 'a', 'c'])
    lab.must('init', '--keep', 'c/x.db'), os.remove('c/x.db-tanist/control'), start(lab, 'a')
    eventually(lambda: open('b.log').read().count('connected to the primary') == 2)
    os.remove('a.sock'), os.mkdir('a.sock'), pathlib.Path('c.boot').write_text(str(uuid.uuid4()))
    with full_disk('b'):
        start(lab, 'c'), eventually(lambda: 'two programs' in lab.must('status', B)['notice'])
    eventually(lambda: 'two programs' in lab.must('status', B)['alarm'] and os.path.exists(B + '-tanist/copies'))
