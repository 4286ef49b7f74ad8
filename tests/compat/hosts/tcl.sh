way=extension
# If tclsh is given no script file, it ends with 0 even after an error.
version() { echo 'package require sqlite3; puts "[info patchlevel] | [sqlite3 -version]"' | tclsh /dev/stdin | cut -d' ' -f1-3; }
commit() {
    tclsh - "$extension" "$1" <<'P'
package require sqlite3
sqlite3 loader :memory:
loader enable_load_extension 1
set extension [lindex $argv 1]
loader eval {SELECT load_extension($extension)}
sqlite3 db [lindex $argv 2]
db eval {CREATE TABLE t(x); INSERT INTO t VALUES(42)}
puts [db eval {PRAGMA tanist_role}]
P
}
