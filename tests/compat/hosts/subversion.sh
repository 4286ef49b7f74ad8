# The database of a working copy. Its `PRAGMA journal_mode=TRUNCATE` fails beside any other process on a WAL
# database, so nobody can capture it from outside.
way=preload
database=wc/.svn/wc.db
version() { hash svn && echo "$(svn --version --quiet) | $(svn --version --verbose | sed -nE 's/.*SQLite ([0-9.]+).*/\1/p' | head -1)"; }
create() {
    svnadmin create "$work/repository"
    svn checkout --quiet "file://$work/repository" "$work/wc"
}
commit() (
    cd "$work/wc"
    export LD_PRELOAD=$preload
    echo text >file
    svn add --quiet file
    svn commit --quiet -m 'One file'
    svn update --quiet
    sqlite3 .svn/wc.db 'PRAGMA tanist_role'
)
