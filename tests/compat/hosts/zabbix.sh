# The proxy of Zabbix makes its 170 tables at its first start.
way=preload
version() { hash zabbix_proxy && echo "$(zabbix_proxy --version | sed -nE '1s/.* \(Zabbix\) //p') | $(sqlite3 --version | cut -d' ' -f1)"; }
commit() {
    local proxy port
    while port=$((10000 + RANDOM % 20000)); (: </dev/tcp/127.0.0.1/$port) 2>/dev/null; do :; done
    printf '%s\n' Server=127.0.0.1 Hostname=tester AllowRoot=1 "DBName=$1" "LogFile=$work/zabbix.log" \
        "PidFile=$work/zabbix.pid" "SocketDir=$work" ListenPort=$port >"$work/zabbix.conf"
    export LD_PRELOAD=$preload
    zabbix_proxy -f -c "$work/zabbix.conf" >&2 &
    proxy=$!
    for _ in $(seq 300); do grep -q 'proxy #1 started' "$work/zabbix.log" 2>/dev/null && break; sleep 0.1; done
    kill $proxy
    wait $proxy >&2
    sqlite3 "$1" 'PRAGMA tanist_role'
}
