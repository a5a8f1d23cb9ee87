#!/usr/bin/env bash
# Lints the console's files that were added after the commit below, whether they are
# committed or not. Older files are exempt, also when they are changed or moved.
set -euo pipefail
cd "$(dirname "$0")/../web/app"
since=a45f9089f85f6bc31a8d27622fd398382060b1d9

if ! git cat-file -e "$since^{commit}" 2>/dev/null; then
	echo "lint: this clone does not reach back to commit $since; try: git fetch --unshallow" >&2
	exit 1
fi
patterns=('*.ts' '*.tsx' '*.js' '*.mjs')
added=$(git -c core.quotePath=false diff --relative --name-only --find-renames --diff-filter=A "$since" -- "${patterns[@]}")
untracked=$(git -c core.quotePath=false ls-files --others --exclude-standard -- "${patterns[@]}")
mapfile -t files < <(printf '%s\n' "$added" "$untracked" | grep .)

echo "lint: ${#files[@]} new files"
[ ${#files[@]} -gt 0 ] || exit 0
node_modules/.bin/oxlint --format unix "${files[@]}"
