#!/usr/bin/env bash
# Runs commands one after the other, whether or not they fail, and ends with a summary: the
# slowest tests, what failed, the tests that passed only the second time, and a table of stages.
#   scripts/stages.sh [-r RECORD] [-f] [-l 'COMMAND']... 'COMMAND' ...
#     -r  keep the results in this file, and skip a command that has passed on the same tree
#     -f  run such a command again
#     -l  list this command in the table, even if it is not run
set -euo pipefail
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

record=$work/record
fresh=
listed=()
while getopts r:fl: option; do
	case $option in
	r) record=$OPTARG ;;
	f) fresh=yes ;;
	l) listed+=("$OPTARG") ;;
	*) exit 2 ;;
	esac
done
shift $((OPTIND - 1))

# scripts/gotest.sh appends to this file.
export WARREN_TEST_TIMES=$work/times
mkdir -p "$(dirname "$record")"
touch "$record" "$work/output" "$WARREN_TEST_TIMES"

# hash_tree prints a hash of the files that git does not ignore, committed or not. Outside a
# clone no two runs have the same tree.
hash_tree() (
	if [ "$record" = "$work/record" ] || ! cp -p "$(git rev-parse --git-path index)" "$work/index"; then
		echo "$work"
		return
	fi
	export GIT_INDEX_FILE=$work/index
	git add --all
	git write-tree
)

# read_result COMMAND sets the variables last_* from the command's last line in the record.
read_result() {
	IFS=$'\t' read -r _ last_tree last_commit last_verdict last_elapsed last_cpu last_seed \
		<<<"$(COMMAND=$1 awk -F '\t' '$1 == ENVIRON["COMMAND"] { last = $0 } END { print last }' "$record")"
}

run_stage() {
	local command=$1
	local verdict=passed
	local seed=${WARREN_SEED:-$RANDOM$RANDOM}
	local TIMEFORMAT='%0R %0U %0S'
	local commit elapsed user system
	commit=$(git describe --always --dirty 2>/dev/null || echo unknown)

	echo "== $command"
	if ! { time STAGE_SEED=$seed bash -c "$command" 2>&1 | tee -a "$work/output"; } 2>"$work/time"; then
		verdict=FAILED
		status=2
	fi
	read -r elapsed user system < <(tail -n 1 "$work/time")

	# A stage has not tested a tree that changed while it ran.
	[ "$(hash_tree)" = "$tree" ] || tree=changed
	printf '%s\t%s\t%s\t%s\t%s\t%s\t%s\n' "$command" "$tree" "$commit" "$verdict" "$elapsed" $((user + system)) "$seed" >>"$record"
}

print_failures() {
	# The first reasons, without what the processes said.
	grep -aE '^ *([a-z0-9_]+\.go:[0-9]+: |FAIL: .*\.txtar|panic: )' "$work/output" | cut -c1-300 | awk '!seen[$0]++ && ++count <= 60' || true
	grep -aE '^(=== FAIL: | ?FAIL|make(\[[0-9]+\])?: \*\*\*)' "$work/output" | awk '!seen[$0]++' || true
}

print_table() {
	local row='%-8s %9s %9s  %s\n'
	local command remark
	tree=$(hash_tree)

	printf "$row" result elapsed 'CPU time' stage
	while IFS= read -r command; do
		read_result "$command"
		if [ "$last_tree" = "$tree" ]; then
			printf "$row" "$last_verdict" "$last_elapsed s" "$last_cpu s" "$command"
		else
			remark=${last_verdict:+ ($last_verdict on another tree, at $last_commit, after $last_elapsed s)}
			printf "$row" 'not run' '' '' "$command$remark"
		fi
	done < <(printf '%s\n' "$@" | awk '!seen[$0]++')
}

print_summary() {
	if [ -s "$WARREN_TEST_TIMES" ]; then
		echo "== the slowest packages and whole-product tests"
		sort -rn "$WARREN_TEST_TIMES" | awk 'NR <= 20 { printf "%6.0f s  %s\n", $1, $2 }'
	fi

	# The summary comes last, where a log is read first.
	echo "== summary"
	((status == 0)) || print_failures
	grep -a '^FLAKY ' "$work/output" || true
	print_table "${listed[@]}"
}

status=0
listed+=("$@")
trap 'print_summary; exit 130' INT
for command in "$@"; do
	tree=$(hash_tree)
	read_result "$command"
	if [ -z "$fresh" ] && [ "$last_verdict $last_tree" = "passed $tree" ]; then
		echo "== $command has passed on this tree, with the seed $last_seed; FRESH=1 runs it again"
	else
		run_stage "$command"
	fi
done
print_summary
exit $status
