# The lab, with real servers as authorities; sourced instead of lab.sh. `kind` is bucket, etcd or
# kubernetes. MinIO and Kubernetes come from conda-forge, into the build directory.
packages="openssl etcd-server etcd-client"
from_conda() { # FOLDER PACKAGE...
    [ ! -d "$build/$1" ] || return 0
    command -v micromamba >/dev/null || { echo "SKIPPED: this needs micromamba"; exit 77; }
    micromamba create -qy -p "$build/$1" -c conda-forge "${@:2}"
}
prepare() {
    case $kind in
    bucket) from_conda minio minio-server=2025.01.20.14.49.07 ;;
    kubernetes) from_conda kubernetes kubernetes-server=1.34.3 kubernetes-client=1.34.3 ;;
    esac
}
source "$(dirname "${BASH_SOURCE[0]}")/lab.sh"
export HOME=$work PATH=$PATH:$build/minio/bin:$build/kubernetes/bin
umask 022
# The machines of the lab would share one disk, and its stalls. They never lose power.
mount -t tmpfs -o mode=755 lab "$work"
for n in 1 2 3; do
    address[etcd$n]=10.0.0.$((4 + n))
    echo "${address[etcd$n]} etcd$n" >>/etc/hosts
done
mkdir "$work/a" "$work/b"

certificate() { # NAME SUBJECT: it is its own certificate authority
    openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj "$2" \
        -addext subjectAltName=DNS:front,DNS:etcd1,DNS:etcd2,DNS:etcd3,IP:127.0.0.1 \
        -keyout "$work/$1.key" -out "$work/$1.crt" 2>/dev/null
}
certificate server /O=lab
give() { for name in a b; do install -D -m 600 "$1" "$work/$name/$2"; done; } # FILE PATH_IN_SRV

# -- The bucket "votes" at front:9000

s3() { # KEY CURL_OPTION...
    get --aws-sigv4 aws:amz:us-east-1:s3 --user "$AWS_ACCESS_KEY_ID:$AWS_SECRET_ACCESS_KEY" \
        -H 'x-amz-content-sha256: UNSIGNED-PAYLOAD' "front:9000/votes/$1" "${@:2}"
}
start_bucket() {
    export AWS_ACCESS_KEY_ID=tanist-lab AWS_SECRET_ACCESS_KEY=tanist-lab-secret
    mkdir -p "$work/s3/votes"
    MINIO_ROOT_USER=$AWS_ACCESS_KEY_ID MINIO_ROOT_PASSWORD=$AWS_SECRET_ACCESS_KEY MINIO_UPDATE=off \
        MINIO_BROWSER=off minio server "$work/s3" >>"$work/minio.log" 2>&1 &
    eventually s3 ''
}

# -- etcd on three machines, with TLS. The user "app" may use the keys below /tanist/.

etcdctl() {
    command etcdctl --endpoints "${endpoints:-etcd1:2379,etcd2:2379,etcd3:2379}" \
        --cacert "$work/server.crt" ${etcd_user:-} "$@"
}
etcd_member() { # NAME: options that the server and a restore share
    echo --name "$1" --data-dir "$work/$1/data" --initial-advertise-peer-urls "http://$1:2380" \
        --initial-cluster etcd1=http://etcd1:2380,etcd2=http://etcd2:2380,etcd3=http://etcd3:2380
}
boot_etcd() { # NAME [OPTION...]
    boot "$1"
    start "$1" etcd $(etcd_member "$1") --listen-peer-urls http://0.0.0.0:2380 --pre-vote \
        --listen-client-urls https://0.0.0.0:2379 --advertise-client-urls "https://$1:2379" \
        --cert-file "$work/server.crt" --key-file "$work/server.key" "${@:2}"
}
start_etcd() {
    for name in etcd1 etcd2 etcd3; do boot_etcd $name; done
    eventually etcdctl endpoint health
    echo app-secret >"$work/password"
    give "$work/password" etcd/password
    give "$work/server.crt" etcd/ca.crt
    for user in root app; do
        etcdctl user add $user:$user-secret
        etcdctl role add $user
        etcdctl user grant-role $user $user
    done
    etcdctl role grant-permission app --prefix readwrite /tanist/
    etcdctl auth enable
    etcd_user=--user=root:root-secret
} >/dev/null

# -- An API server at front:6443 that has the objects of examples/kubernetes/app.yaml

start_kubernetes() {
    etcd --data-dir "$work/etcd" >>"$work/etcd.log" 2>&1 &
    echo admin-token,admin,1,system:masters >"$work/tokens"
    kube-apiserver --etcd-servers http://127.0.0.1:2379 --advertise-address "${address[front]}" \
        --tls-cert-file "$work/server.crt" --tls-private-key-file "$work/server.key" \
        --service-account-key-file "$work/server.crt" --service-account-issuer https://front \
        --service-account-signing-key-file "$work/server.key" --token-auth-file "$work/tokens" \
        --service-cluster-ip-range 10.1.0.0/24 --authorization-mode RBAC >>"$work/api.log" 2>&1 &
    api_server=$!
    export KUBERNETES_SERVICE_HOST=front KUBERNETES_SERVICE_PORT=6443 KUBECONFIG=$work/kubeconfig
    kubectl config set-cluster lab --server https://front:6443 --certificate-authority "$work/server.crt"
    kubectl config set-credentials admin --token admin-token
    kubectl config set-context lab --cluster lab --user admin --namespace notes
    kubectl config use-context lab
    eventually get --cacert "$work/server.crt" https://front:6443/readyz
    kubectl create namespace notes
    kubectl label namespace notes pod-security.kubernetes.io/enforce=restricted
    kubectl apply --validate=strict --warnings-as-errors -f "$examples/kubernetes/app.yaml"
} >/dev/null

# -- Two machines with the settings in the file `settings`

is_ready() { get "$1:7480/health" && has_status "$1" '"would_elect":true' '"eligible":true'; }
can_fail_over() { is_ready a && is_ready b && { leads a b || leads b a; }; }
found_pair() {
    boot a
    boot b
    serve b
    on a sqlite3 $db 'CREATE TABLE notes(id INTEGER PRIMARY KEY, text)'
    on a tanist init $db
    on a tanist members add $db "$(invitation b)" --name b
    serve a
} >/dev/null

find_roles() { # sets `primary` and `replica`
    eventually can_fail_over
    if is_primary a &>/dev/null; then primary=a replica=b; else primary=b replica=a; fi
}

show_failover() {
    say "a and b hold the data; the authority has the third vote"
    found_pair
    find_roles
    start_notes a
    start_notes b
    get $primary:8000 --data first
    on $primary tanist status $db
    expect '^ok +authority' on $replica tanist doctor $db

    say "$primary dies: $replica takes writes, and has the confirmed note"
    crash $primary
    eventually get $replica:8000 --data second
    expect '^first$' on $replica sqlite3 $db 'SELECT text FROM notes'

    say "$primary comes back as the replica"
    boot $primary
    serve $primary
    eventually prints '^second$' on $primary sqlite3 $db 'SELECT text FROM notes'
    eventually can_fail_over
}
