# Two machines that both try to write, and a real authority; sourced with BUILD and KIND.
kind=${2:?usage: BUILD bucket|etcd|kubernetes}
source "$(dirname "$0")/../../examples/lab/authorities.sh"

settings=$work/app.toml
use_authority() { sed "/^authority/c authority = \"$1\"" "$examples/bucket/app.toml" >"$settings"; }
spoil() { echo "$*" >"$work/faults"; } # see proxy.py
new_token() { kubectl create token app >"$work/token" && give "$work/token" account/token; }

# For each kind: print the record, remove it, save it, bring it back; stop and begin to answer.
"start_$kind"
case $kind in
bucket)
    spoil none
    python3 "$here/proxy.py" "$work/faults" >>"$work/requests" &
    eventually prints 403 get front:9001
    use_authority 's3://votes/app?endpoint=http://front:9001'
    record() { s3 app; }
    empty() { s3 app -X DELETE; }
    back_up() { s3 app -o "$work/backup"; }
    restore() { s3 app -T "$work/backup"; }
    silence() { spoil late; }
    revive() { spoil none; }
    ;;
etcd)
    cp "$examples/etcd/app.toml" "$settings"
    record() { etcdctl get /tanist/app; }
    empty() { eventually etcdctl del /tanist/app; }
    back_up() { endpoints=etcd1:2379 eventually etcdctl snapshot save "$work/backup"; }
    restore() {
        for name in etcd1 etcd2 etcd3; do crash $name; done
        for name in etcd1 etcd2 etcd3; do
            rm -r "$work/$name/data"
            command etcdctl snapshot restore "$work/backup" $(etcd_member $name) &>>"$work/$name.log"
            boot_etcd $name
        done
        eventually etcdctl endpoint health
    }
    silence() { unplug etcd1 && unplug etcd2; }
    revive() { plug etcd1 && plug etcd2 && eventually etcdctl endpoint health; }
    ;;
kubernetes)
    new_token
    give "$work/server.crt" account/ca.crt
    echo notes | tee "$work/a/account/namespace" >"$work/b/account/namespace"
    use_authority 'kubernetes://app?account=/srv/account'
    record() { kubectl get lease app; }
    empty() { kubectl delete lease app >/dev/null; }
    back_up() { kubectl get lease app -o yaml | grep -vE 'resourceVersion|uid:' >"$work/backup"; }
    restore() { kubectl replace -f "$work/backup" >/dev/null; }
    silence() { kill -STOP "$api_server"; }
    revive() { kill -CONT "$api_server"; }
    ;;
esac

show_state() {
    for name in a b; do on $name tanist status $db || true; done
    ps -C python3,tanistd -o pid,stat,wchan:20,args
}
trap '[ $? = 0 ] || show_state' EXIT

status() { get "$1:7480/status"; }
number() { status "$1" | grep -oE "\"$2\":[0-9.]+" | sed -n '1s/.*://p'; } # MACHINE FIELD
says() { eventually prints "$2" on "$1" tanist status $db; }
start_writer() {
    eventually status "$1"
    on "$1" env LD_PRELOAD="$build/tanist.so" python3 "$here/writer.py" $db \
        >>"$work/commits" 2>>"$work/writer-$1.log" &
}
come_back() { boot "$1" && serve "$1" && start_writer "$1"; }
commits_of() { grep -c " $1\$" "$work/commits" || true; }
has_commits() { [ "$(commits_of "$1")" -ge "$2" ]; }
writes() { eventually has_commits "$1" $(($(commits_of "$1") + ${2:-10})); } # MACHINE [COMMITS]
# Every commit that succeeded so far must be on the primary.
settle() {
    find_roles
    writes $primary
    cut -d' ' -f1 "$work/commits" >"$work/told"
    on $primary sqlite3 -cmd '.timeout 9000' $db 'SELECT text FROM notes' >"$work/stored"
    if grep -vxFf "$work/stored" "$work/told"; then fail "these commits are lost"; fi
}
begin_writing() {
    : >"$work/commits"
    eventually can_fail_over
    start_writer a
    start_writer b
    settle
}
# survives DEAD OTHER: sets `pause`, the longest time between two commits around the death.
survives() {
    local from=$(wc -l <"$work/commits")
    crash "$1"
    writes "$2"
    pause=$(tail -n "+$from" "$work/commits" |
        awk 'last && $2 - last > most {most = $2 - last} {last = $2} END {print most}')
    come_back "$1"
    settle
}
fails_over() { survives $primary $replica; }
