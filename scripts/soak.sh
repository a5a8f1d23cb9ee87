#!/usr/bin/env bash
# The long forms of the fault tests: all, or those whose names match $1
# (R01, say). One line of JSON each, and all of them in bin/soak.jsonl. Without
# $1 also the tests of real processes that have to be done within seconds:
# make full plays them too, and leaves the clock to this machine.
set -euo pipefail
cd "$(dirname "$0")/.."

mkdir -p bin
log=bin/soak.log
failed=0
mapfile -t packages < <(grep -rl --include='*_test.go' '^func TestFault' . | xargs -n1 dirname | sort -u)
# One package after the other: they measure, and would disturb each other.
timed='|^Test(EverythingGoesOn|Revocation|WhatLosesItsRights|ViewFollows|NewsFromAPeer|NewPlaces|KeyToEcho)'
[ -z "${1:-}" ] || timed=
# Each runs in its own folder, since some belong to other modules.
for package in "${packages[@]}"; do
	WARREN_SOAK=1 go -C "$package" test -v -count=1 -timeout 6h -run "^TestFault.*${1:-}$timed" || failed=1
done >"$log" 2>&1
if ! grep -q '^=== RUN' "$log"; then
	echo "soak: no fault test matches ${1:-}; docs/dev/tests.md lists them" >&2
	exit 1
fi
grep '^{"id":' "$log" | tee bin/soak.jsonl
if ((failed)); then
	grep -v '^{"id":\|^=== ' "$log" >&2 || true
	echo "soak: failed; a seed replays with WARREN_SEED=N" >&2
	exit 1
fi
