#!/bin/bash
# SeaweedFS 4.18, a bucket with versioning: after two of 1,100 objects are deleted, a listing ends at 1,000 keys.
# Its IsTruncated is false, so a client asks for no more. After 1,003 deletions the listing is empty.
# A listing that starts after the deleted keys has all the rest.
. "$(dirname "$0")/box.sh"
micromamba create -qy -p "$box/weed" -c conda-forge seaweedfs=4.18 >/dev/null || exit 2
port=$((1000 + RANDOM % 1000)) # without its last digit
mkdir data
echo '{"identities": [{"name": "anonymous", "actions": ["Admin"]}]}' >s3.json
HOME=$box weed/bin/weed server -dir=data -ip=127.0.0.1 -master.port=${port}1 -volume.port=${port}2 -filer.port=${port}3 \
    -s3 -s3.port=${port}4 -s3.port.iceberg=0 -s3.config=s3.json -master.volumeSizeLimitMB=16 -volume.max=60 >weed.log 2>&1 &
trap 'kill -9 $!; wait $! 2>/dev/null || true; rm -f /tmp/seaweedfs-*-{$port,$((port + 1000))}[1-4].sock; leave' EXIT
s3() { curl -s --noproxy '*' "127.0.0.1:${port}4/bucket$1" "${@:2}"; }
listed() { s3 "?list-type=2&delimiter=/&prefix=log/${1-}" >page; echo "$(grep -o '<Key>' page | wc -l) keys, truncated: $(grep -oP '<IsTruncated>\K\w+' page)"; }
until [ "$(s3 '' -X PUT -o /dev/null -w '%{http_code}')" = 200 ]; do kill -0 $! && sleep 0.2 || exit 2; done
s3 '?versioning' -X PUT -H 'Content-Type: application/xml' --data '<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>'
s3 '/log/[0001-1100]' -X PUT >/dev/null
show() {
    echo "1100 objects: $(listed)"
    s3 '/log/[0001-0002]' -X DELETE
    echo "1098 objects: $(listed)"
    s3 '/log/[0003-1003]' -X DELETE
    echo "97 objects: $(listed); after the deleted ones: $(listed '&start-after=log/1003')"
}
expect '1100 objects: 1000 keys, truncated: true
1098 objects: 1000 keys, truncated: false
97 objects: 0 keys, truncated: false; after the deleted ones: 97 keys, truncated: false' show
