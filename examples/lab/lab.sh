# Machines for the examples, made of Linux namespaces; sourced with the build directory as $1.
#
# Each machine has its own processes, host name, address and /srv. So the files of an example run
# as you would copy them. The script itself is the machine "front". It cannot reach your network,
# and all machines end with it. Needs root.
#
# `packages` names the Debian packages that the example needs; `prepare` runs with your network.
set -euo pipefail
here=$(realpath "$(dirname "$0")")
examples=$(realpath "$(dirname "${BASH_SOURCE[0]}")/..")
build=$(realpath "${1:-$examples/../build}")

if [ -z "${TANIST_LAB:-}" ]; then
    lab=(unshare --net --mount --pid --fork --mount-proc --kill-child)
    "${lab[@]}" ip link add type veth || { echo "SKIPPED: this needs root and namespaces"; exit 77; }
    "$examples/../tests/support/install-packages" curl sqlite3 python3 ${packages:-}
    TANIST_LAB=$(mktemp -d /tmp/tanist-lab-XXXXXX)
    trap 'rm -rf "$TANIST_LAB"' EXIT
    export TANIST_LAB
    if declare -F prepare >/dev/null; then prepare; fi
    "${lab[@]}" "$0" "$@"
    exit
fi

work=$TANIST_LAB
db=/srv/app.db
export PATH=$build:/usr/sbin:/usr/bin no_proxy='*' PYTHONDONTWRITEBYTECODE=1
declare -A address=([a]=10.0.0.1 [b]=10.0.0.2 [w]=10.0.0.3 [d]=10.0.0.4 [front]=10.0.0.9) init=()

say() { printf '\n== %s\n' "$*"; }
fail() {
    tail -n 15 "$work"/*.log >&2 || true
    echo "FAILED: $*" >&2
    exit 1
}
eventually() { # COMMAND...
    local give_up=$((SECONDS + 120))
    until "$@" >"$work/last-attempt.log" 2>&1; do
        [ $SECONDS -lt $give_up ] || fail "this does not come true: $*"
        sleep 0.1
    done
}
prints() { # PATTERN COMMAND...
    local got
    got=$("${@:2}" 2>&1) || true
    grep -qE -- "$1" <<<"$got" || { echo "$got"; return 1; }
}
expect() { prints "$@" || fail "${*:2} does not print $1"; }

# -- Machines

on() { nsenter --target "${init[$1]}" --net --uts --mount --pid --wd="$here" "${@:2}"; }
start() { on "$@" >>"$work/$1.log" 2>&1 & } # MACHINE COMMAND...
plug() { ip link set "port${init[$1]}" up; }
unplug() { ip link set "port${init[$1]}" down; }
boot() { # MACHINE [DISK]: two machines with one disk are two containers with one volume
    local disk=$work/${2:-$1}
    mkdir -p "$disk"
    # The shell tells its process id while it still sees the /proc of the lab.
    read -r "init[$1]" < <(exec unshare --net --uts --mount --pid --fork bash -ec '
        read -r id _ </proc/self/stat
        mount -t proc proc /proc; mount --bind "$1" /srv; hostname "$0"; echo "$id"
        sleep infinity & wait' "$1" "$disk" 2>>"$work/$1.log")
    ip link add "port${init[$1]}" master switch type veth \
        peer eth0 address "02:00:00:00:00:0${address[$1]##*.}" netns "${init[$1]}"
    on "$1" sh -ec "ip link set lo up; ip address add ${address[$1]}/24 dev eth0; ip link set eth0 up"
    plug "$1"
}
crash() { # The other machines get no last packet.
    unplug "$1"
    kill -9 "${init[$1]}"
    eventually test ! -e "/proc/${init[$1]}"
}

ip link set lo up
ip link add switch address 02:00:00:00:00:09 up type bridge
ip address add "${address[front]}/24" dev switch
echo 127.0.0.1 localhost >"$work/hosts"
for name in "${!address[@]}"; do echo "${address[$name]} $name"; done >>"$work/hosts"
mount --bind "$work/hosts" /etc/hosts

# -- The cluster of examples/two-machines: a is the primary, b the replica, w the witness.

settings=$examples/two-machines/app.toml
serve() {
    # tanistd believes only settings that nobody else can write.
    (umask 022; sed "s/THIS_MACHINE/$1/" "$settings" >"$work/$1/app.toml")
    start "$1" tanistd --config /srv/app.toml $([ "$1" != w ] || echo --witness)
}
invitation() { eventually grep invite= "$work/$1.log" && grep -om1 "tanist://[^']*" "$work/$1.log"; }
# The last connection locks the file while it closes, also in plain SQLite. So every reader waits.
sql() { on "$1" sqlite3 -cmd '.timeout 30000' $db "$2"; } # MACHINE STATEMENT
get() { curl --silent --show-error --fail-with-body --max-time 10 "$@"; }
is_primary() { get "$1:7480/primary"; }
leads() { is_primary "$1" && prints '"k":1' get "$1:7480/status" && get "$2:7480/replica"; }
has_status() { # MACHINE TEXT...
    local status text
    status=$(get "$1:7480/status") && echo "$status" || return
    for text in "${@:2}"; do [[ $status = *"$text"* ]] || return; done
}
can_fail_over() {
    for name in a b w; do
        has_status $name '"automatic_possible":true' '"suspect":false' '"withholds_seconds":null' || return
    done
    leads a b || leads b a
}
make_primary() { # MACHINE OTHER: either may have won the election
    can_fail_over || return
    is_primary "$1" || on "$2" tanist switchover $db --to "$1"
    can_fail_over && is_primary "$1"
}
found_cluster() {
    for name in a b w; do boot $name; done
    serve b
    serve w
    sql a 'CREATE TABLE notes(id INTEGER PRIMARY KEY, text)'
    on a tanist init $db
    on a tanist members add $db "$(invitation b)" --name b
    on a tanist members add $db "$(invitation w)" --name w --witness
    serve a
    eventually make_primary a b
} >/dev/null

# -- The application notes.py, and a client that writes to it all the time.

start_notes() {
    start "$1" env LD_PRELOAD="$build/tanist.so" python3 "$examples/lab/notes.py" $db
    eventually get "$1:8000"
}
start_client() { # HOST:PORT
    : >"$work/answers"
    python3 "$examples/lab/client.py" "$1" >>"$work/answers" &
    client=$!
}
client_writes_on() { eventually prints " 201 $1\$" tail -n 1 "$work/answers"; }
# stop_client MACHINE...: only these machines answered, in this order. The last one has every note
# that the client was told is stored.
stop_client() {
    kill "$client"
    wait "$client" || true
    expect "^$*\$" echo $(awk '$4 {print $4}' "$work/answers" | uniq)
    sql "${!#}" 'SELECT text FROM notes' >"$work/stored"
    if awk '$3 == 201 {print $1}' "$work/answers" | grep -vxFf "$work/stored"; then
        fail "these notes are lost"
    fi
    awk '$3 != 201 {failed++; next} stored++ && $2 - last > gap {gap = $2 - last} {last = $2}
         END {printf "%d notes stored, none lost; %d requests failed; longest pause %.2f s\n",
              stored, failed, gap}' "$work/answers"
}
