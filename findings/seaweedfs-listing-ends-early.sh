#!/bin/bash
# SeaweedFS 4.18, a bucket with versioning: after two of 1,100 objects are deleted, a listing ends at 1,000 keys.
# Its IsTruncated is false, so a client asks for no more. After 1,003 deletions the listing is empty.
# A listing that starts after the deleted keys has all the rest.
. "$(dirname "$0")/box.sh"
seaweedfs
listed() { s3 "?list-type=2&delimiter=/&prefix=log/${1-}" >page; echo "$(grep -o '<Key>' page | wc -l) keys, truncated: $(grep -oP '<IsTruncated>\K\w+' page)"; }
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
