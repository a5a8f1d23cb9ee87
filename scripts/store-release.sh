#!/usr/bin/env bash
# Has a release make and fill a mesh, and keeps what it has stored in test/system/testdata/stored.
# It needs root. docs/dev/tests.md says when to run it.
#   scripts/store-release.sh FORMAT COMMIT
set -euo pipefail
cd "$(dirname "$0")/.."
[ $# = 2 ] || { echo "usage: scripts/store-release.sh FORMAT COMMIT" >&2; exit 2; }
commit=$(git rev-parse "$2")
go run ./scripts/released "$commit"

# In these namespaces, the inventories have neither this machine's name nor its processes.
WARREN_STORE_RELEASE="$1 $commit" unshare --uts --pid --fork --mount-proc \
	sh -ec 'hostname example; make quick PKG=./test/system RUN=TestStoreRelease'
