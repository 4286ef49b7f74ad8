#!/bin/bash
# rclone 1.73.3, `serve s3` on a local folder: a client that gives up while it replaces an object also loses the old one.
# In S3 a PUT counts whole or not at all. Here a timeout during tonight's backup takes yesterday's with it.
. "$(dirname "$0")/box.sh"
micromamba create -qy -p "$box/rclone" -c conda-forge rclone=1.73.3 >/dev/null || exit 2
address=127.0.0.1:$((10000 + RANDOM % 10000))
mkdir -p served/bucket
HOME=$box rclone/bin/rclone serve s3 served --addr $address >rclone.log 2>&1 &
trap 'kill $!; wait $! || true; leave' EXIT
backup() { curl -s -o /dev/null -w '%{http_code}' --noproxy '*' "$address/bucket/backup" "$@"; }
echo rows >yesterday
truncate -s 4M tonight
backup -T yesterday --retry 20 --retry-delay 1 --retry-connrefused >/dev/null
story() {
    echo "GET before: $(backup)"
    backup -T tonight --limit-rate 200k --max-time 2 >/dev/null || echo "the next PUT times out: curl ends with $?"
    sleep 1
    echo "GET after: $(backup)"
    echo "files on the disk: $(find served -type f | wc -l)"
}
expect 'GET before: 200
the next PUT times out: curl ends with 28
GET after: 404
files on the disk: 0' story
