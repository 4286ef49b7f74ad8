source "$here/better-sqlite3.sh"
module=better-sqlite3-multiple-ciphers
