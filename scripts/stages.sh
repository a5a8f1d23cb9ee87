#!/usr/bin/env bash
# Runs commands one after the other, whether or not they fail, and ends with a summary:
# what failed in them, the tests that passed only the second time, and the time of each.
#   scripts/stages.sh 'COMMAND' ...
set -euo pipefail
output=$(mktemp)
trap 'rm -f "$output"' EXIT

status=0
verdicts=()
for command in "$@"; do
	echo "== $command"
	began=$SECONDS
	verdict=passed
	if ! bash -c "$command" 2>&1 | tee -a "$output"; then
		verdict=FAILED
		status=2
	fi
	verdicts+=("$verdict after $((SECONDS - began)) s: $command")
done

# The summary comes last, where a log is read first.
echo "== summary"
if ((status != 0)); then
	# The first reasons, without what the processes said.
	grep -aE '^ *([a-z0-9_]+\.go:[0-9]+: |FAIL: .*\.txtar|panic: )' "$output" | cut -c1-300 | awk '!seen[$0]++ && ++count <= 60' || true
	grep -aE '^(=== FAIL: | ?FAIL|make(\[[0-9]+\])?: \*\*\*)' "$output" | awk '!seen[$0]++' || true
fi
grep -a '^FLAKY ' "$output" || true
printf '%s\n' "${verdicts[@]}"
exit $status
