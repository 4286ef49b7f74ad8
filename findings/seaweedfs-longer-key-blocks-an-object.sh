#!/bin/bash
# SeaweedFS 4.18: after a PUT of the key app/1, the object app cannot be replaced, and a listing calls it app/.
# The keys of S3 are independent of each other. SeaweedFS accepts both, and still returns the object's old content.
. "$(dirname "$0")/box.sh"
micromamba create -qy -p "$box/weed" -c conda-forge seaweedfs=4.18 >/dev/null || exit 2
port=$((1000 + RANDOM % 1000)) # without its last digit
mkdir data
echo '{"identities": [{"name": "anonymous", "actions": ["Admin"]}]}' >s3.json
HOME=$box weed/bin/weed server -dir=data -ip=127.0.0.1 -master.port=${port}1 -volume.port=${port}2 -filer.port=${port}3 \
    -s3 -s3.port=${port}4 -s3.port.iceberg=0 -s3.config=s3.json -master.volumeSizeLimitMB=16 -volume.max=60 >weed.log 2>&1 &
trap 'kill -9 $!; wait $! 2>/dev/null || true; rm -f /tmp/seaweedfs-*-{$port,$((port + 1000))}[1-4].sock; leave' EXIT
s3() { curl -s --noproxy '*' "127.0.0.1:${port}4/bucket$1" "${@:2}"; }
put() { s3 "$1" -X PUT -H 'Content-Type: text/plain' --data "$2" -o /dev/null -w '%{http_code}'; }
keys() { s3 '?list-type=2' | grep -oP '<Key>\K[^<]+' | xargs; }
until [ "$(put '' '')" = 200 ]; do kill -0 $! && sleep 0.2 || exit 2; done
show() {
    echo "app, twice: $(put /app one) $(put /app two), keys: $(keys)"
    echo "app/1: $(put /app/1 other), keys: $(keys)"
    echo "app again: $(put /app three), content: $(s3 /app)"
}
expect 'app, twice: 200 200, keys: app
app/1: 200, keys: app/ app/1
app again: 500, content: two' show
