source "$here/better-sqlite3.sh"
module=libsql
