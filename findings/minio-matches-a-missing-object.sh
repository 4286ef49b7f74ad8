#!/bin/bash
# MinIO 2025-01-20: a PUT with If-Match succeeds if the object does not exist, whatever the tag.
# RFC 9110, 13.1.1, makes that condition false. So a former holder of a lock can "renew" it after it was deleted.
. "$(dirname "$0")/box.sh"
micromamba create -qy -p "$box/minio" -c conda-forge minio-server=2025.01.20.14.49.07 >/dev/null || exit 2
port=$((10000 + RANDOM % 10000))
mkdir -p data/bucket
HOME=$box MINIO_ROOT_USER=finding MINIO_ROOT_PASSWORD=finding-secret MINIO_UPDATE=off MINIO_BROWSER=off \
    minio/bin/minio server data --address 127.0.0.1:$port >minio.log 2>&1 &
trap 'kill $!; wait $! || true; leave' EXIT
s3() {
    curl -s -o /dev/null -w '%{http_code}' --noproxy '*' --aws-sigv4 aws:amz:us-east-1:s3 --user finding:finding-secret \
        -H 'x-amz-content-sha256: UNSIGNED-PAYLOAD' "127.0.0.1:$port/bucket/lock" "$@"
}
stale() { s3 -X PUT -H 'If-Match: "00000000000000000000000000000000"' --data bob; }
until [ "$(s3 -X PUT --data ann)" = 200 ]; do sleep 0.2; done
expect 'a wrong tag: 412
delete: 204
the same wrong tag: 200' echo "a wrong tag: $(stale)
delete: $(s3 -X DELETE)
the same wrong tag: $(stale)"
