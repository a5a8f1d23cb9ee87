#!/usr/bin/env bash
# Runs one group of checks to its end, and names those that failed.
#   scripts/check.sh form    format, shape and schemas, which take seconds
#   scripts/check.sh lint    the linters, which need the packages compiled
set -euo pipefail
cd "$(dirname "$0")/.."
export PATH="$PWD/.bin:$PATH"
fresh=$(mktemp -d)
trap 'rm -rf "$fresh"' EXIT

failed=()

# step NAME ADVICE COMMAND... Inside COMMAND, a failure does not end the shell.
step() {
	local name=$1
	local advice=$2
	shift 2
	echo "check: $name"
	"$@" || failed+=("$name; $advice")
}

formatted() {
	local unformatted
	unformatted=$(gofumpt -l .) || return
	[ -n "$unformatted" ] || return 0
	printf '%s\n' "$unformatted"
	return 1
}

generated() {
	env -C api buf generate -o "$fresh" && diff -r -x '*.proto' -x 'buf*' -x '*.binpb' api "$fresh"
}

described() {
	buf build api -o - | go run ./scripts/openapi | diff feature/automation/calls/openapi.json -
}

case ${1:-} in
form)
	step format "try: .bin/gofumpt -w ." formatted
	step shape "mend the findings above" go run ./scripts/shape
	step "lint of the schemas" "try: .bin/buf lint api" env -C api buf lint
	step "generated code" "api/ does not hold what its schemas generate; try: make generate" generated
	step "OpenAPI file" "it does not describe the schemas; try: make generate" described
	step "compatible schemas" "old bytes would read differently; undo it, or, before a release, make baseline" \
		env -C api buf breaking --against baseline.binpb
	;;
lint)
	step "lint of the console" "mend the findings above" scripts/lint-console.sh
	# govet is one of the linters.
	for module in . programs/telemetry programs/poller; do
		step "lint of the module in $module" "mend the findings above" env -C "$module" golangci-lint run --allow-parallel-runners ./...
	done
	;;
*)
	echo "usage: scripts/check.sh form|lint" >&2
	exit 2
	;;
esac

[ ${#failed[@]} -gt 0 ] || exit 0
printf 'FAIL: check: %s\n' "${failed[@]}" >&2
exit 1
