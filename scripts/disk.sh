#!/usr/bin/env bash
# Fails unless so many gigabytes are free wherever a run of the tests writes.
#   scripts/disk.sh GIGABYTES
set -euo pipefail
cd "$(dirname "$0")/.."
needed=$1

for folder in "$PWD" "$(go env GOCACHE)" "${TMPDIR:-/tmp}"; do
	while [ ! -d "$folder" ]; do
		folder=$(dirname "$folder")
	done
	free=$(df -Pk "$folder" | awk 'NR == 2 { print int($4 / 1024 / 1024) }')
	if ((free < needed)); then
		echo "FAIL: disk: $folder has $free GB free, and the run needs $needed; try: go clean -cache, or set DISK=0 to run anyway" >&2
		exit 1
	fi
done
