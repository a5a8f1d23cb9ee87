#!/usr/bin/env bash
# Runs go test in each module that the patterns reach, for make quick.
#   scripts/quick.sh 'PATTERN ...' [FLAG ...]
set -euo pipefail
cd "$(dirname "$0")/.."
read -ra patterns <<<"$1"
shift
if [ ${#patterns[@]} = 0 ]; then
	echo "quick: it needs the packages to test; try: make quick PKG=./session/..." >&2
	exit 2
fi

declare -A packages
for pattern in "${patterns[@]}"; do
	pattern=./${pattern#./}
	own=yes
	for module in ./programs/telemetry ./programs/poller; do
		if [[ $pattern/ == "$module"/* ]]; then
			packages[$module]+=" .${pattern#"$module"}"
			own=
		elif [[ $pattern == */... && $module == "${pattern%...}"* ]]; then
			packages[$module]+=" ./..."
		fi
	done
	[ -z "$own" ] || packages[.]+=" $pattern"
done

output=$(mktemp)
trap 'rm -f "$output"' EXIT
status=0
for module in "${!packages[@]}"; do
	read -ra list <<<"${packages[$module]}"
	go test -C "$module" -vet=off "$@" "${list[@]}" | tee -a "$output" || status=1
done

if ((status == 0)) && [ -z "$(grep -a '^ok ' "$output" | grep -vF '[no tests to run]')" ]; then
	echo "quick: PKG and RUN select no test; try: go test -list . ${patterns[*]}" >&2
	status=1
fi
exit $status
