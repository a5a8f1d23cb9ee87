#!/usr/bin/env bash
# Fails if a program that is shipped has a Go package with a known vulnerability, or if that
# cannot be found out. It goes by packages and not by calls, which a plug-in or reflection can hide.
#   scripts/vulncheck.sh DATABASE     a URL, or a folder with a copy
set -euo pipefail
database=$1
[[ $database == *://* ]] || database=file://$(realpath -m "$database")
cd "$(dirname "$0")/.."
govulncheck=("$PWD/.bin/govulncheck" -db "$database")

# govulncheck takes any folder for a database, and finds nothing in an empty one.
updated=$("${govulncheck[@]}" -version | sed -n 's/^DB updated: //p') || true
if [[ $updated != 2* ]]; then
	echo "vulncheck: $database is no vulnerability database, or out of reach; try: GOVULNDB=FOLDER, with a copy of https://vuln.go.dev/vulndb.zip" >&2
	exit 1
fi

failed=()
# scan MODULE PACKAGE SYSTEM...
scan() {
	local system report
	for system in "${@:3}"; do
		if ! report=$(GOOS=$system "${govulncheck[@]}" -C "$1" -scan package "$2" 2>&1); then
			printf 'vulncheck: %s in %s, for %s:\n%s\n' "$2" "$1" "$system" "$report" >&2
			failed+=("$1/go.mod")
			return
		fi
	done
}
scan . ./cmd/warren linux windows darwin
scan programs/telemetry . linux
scan programs/poller . linux
GOFLAGS="${GOFLAGS:-} -tags=disable_grpc_modules" scan tools/restic github.com/restic/restic/cmd/restic linux windows

if [ ${#failed[@]} -gt 0 ]; then
	echo "vulncheck: govulncheck did not pass ${failed[*]}; try: the fixed versions that it names" >&2
	exit 1
fi
echo "vulncheck: no known vulnerability, by the database of $updated"
