# PowerDNS' tool makes a zone by its gsqlite3 backend.
way=preload
version() { hash pdnsutil && echo "$(dpkg-query -W -f '${Version}' pdns-backend-sqlite3 | cut -d- -f1) | $(sqlite3 --version | cut -d' ' -f1)"; }
commit() {
    printf 'launch=gsqlite3\ngsqlite3-database=%s\n' "$1" >"$work/pdns.conf"
    export LD_PRELOAD=$preload
    sqlite3 "$1" </usr/share/doc/pdns-backend-sqlite3/schema.sqlite3.sql
    pdnsutil --config-dir="$work" create-zone example.org ns1.example.org >&2
    sqlite3 "$1" 'PRAGMA tanist_role'
}
