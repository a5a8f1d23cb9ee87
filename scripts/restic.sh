#!/usr/bin/env bash
# Copies the restic that tools/restic pins, with the files in tools/restic/added, to a file.
# Building it takes minutes, so each build is kept in the user's cache folder, where every
# clone finds it.
#   scripts/restic.sh FILE [OS ARCH]
set -euo pipefail
target=$(realpath -m "$1")
cd "$(dirname "$0")/../tools/restic"
export GOOS=${2:-$(go env GOOS)} GOARCH=${3:-$(go env GOARCH)}

# The name of the folder covers all that the program depends on.
key=$({ cat go.mod go.sum added/* ../../scripts/restic.sh; go env GOVERSION GOFLAGS CGO_ENABLED; } | sha256sum | cut -c 1-16)
folder=${XDG_CACHE_HOME:-${HOME:-}/.cache}/warren/restic/$key
mkdir -p "$folder" 2>/dev/null && [ -w "$folder" ] || folder=$(dirname "$target")/kept/$key
kept=$folder/restic-$GOOS-$GOARCH

if [ ! -x "$kept" ]; then
	echo "restic: building it for $GOOS/$GOARCH, once"
	copy=$(mktemp -d)
	trap 'rm -rf "$copy" "$kept.$$"' EXIT
	module=github.com/restic/restic
	go mod download $module
	cp -R go.mod go.sum "$copy"
	cp -R "$(go list -m -f '{{.Dir}}' $module)" "$copy/restic"
	chmod -R u+w "$copy"
	cp added/* "$copy/restic/cmd/restic"
	go mod edit -replace $module=./restic "$copy/go.mod"
	# As in restic's own releases, the backend for Google Cloud Storage is built without gRPC.
	GOGC=off GOMEMLIMIT=1500MiB go build -C "$copy" -tags restic,disable_grpc_modules -ldflags "-s -w" -o "$kept.$$" $module/cmd/restic
	mv "$kept.$$" "$kept"
fi
mkdir -p "$(dirname "$target")"
install -m 755 "$kept" "$target"
