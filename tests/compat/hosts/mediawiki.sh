# Installs a wiki and edits a page, with MediaWiki's own maintenance scripts.
way=preload
database=wiki.sqlite
code=/usr/share/mediawiki
version() { test -d $code && echo "$(dpkg-query -W -f '${Version}' mediawiki | sed 's/.*:\(.*\)-.*/\1/') | $(php -r 'echo SQLite3::version()["versionString"];')"; }
create() {
    php $code/maintenance/install.php --dbtype sqlite --dbpath "$work" --dbname wiki --confpath "$work" \
        --server http://localhost --pass 'long enough to pass' wiki admin >"$work/install.log"
}
commit() {
    export LD_PRELOAD=$preload MW_CONFIG_FILE=$work/LocalSettings.php
    echo 'One page' | php $code/maintenance/edit.php --user admin Page >&2
    sqlite3 "$1" 'PRAGMA tanist_role'
}
