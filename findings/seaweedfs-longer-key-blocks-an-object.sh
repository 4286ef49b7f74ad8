#!/bin/bash
# SeaweedFS 4.18: after a PUT of the key app/1, the object app cannot be replaced, and a listing calls it app/.
# The keys of S3 are independent of each other. SeaweedFS accepts both, and still returns the object's old content.
. "$(dirname "$0")/box.sh"
seaweedfs
put() { s3 "$1" -X PUT -H 'Content-Type: text/plain' --data "$2" -o /dev/null -w '%{http_code}'; }
keys() { s3 '?list-type=2' | grep -oP '<Key>\K[^<]+' | xargs; }
show() {
    echo "app, twice: $(put /app one) $(put /app two), keys: $(keys)"
    echo "app/1: $(put /app/1 other), keys: $(keys)"
    echo "app again: $(put /app three), content: $(s3 /app)"
}
expect 'app, twice: 200 200, keys: app
app/1: 200, keys: app/ app/1
app again: 500, content: two' show
