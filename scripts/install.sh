#!/usr/bin/env bash
# Puts the program, its manual pages, its completions and its restic under a prefix, or removes them.
#   scripts/install.sh install|uninstall PREFIX [DESTDIR]
set -euo pipefail
cd "$(dirname "$0")/.."
verb=$1 prefix=${2/#\~/$HOME} stage=${3:-}
prefix=${prefix%/} stage=${stage/#\~/$HOME}
root=$stage$prefix
program=$root/bin/warren
# Not in bin, where it would replace or hide the distribution's restic.
restic=$root/lib/warren/restic
pages=$root/share/man/man1
# By the names under which warren manual writes them.
completions=(
	warren.bash:share/bash-completion/completions/warren
	_warren:share/zsh/site-functions/_warren
	warren.fish:share/fish/vendor_completions.d/warren.fish
)

fail() {
	echo "$verb: $*" >&2
	exit 1
}

# writable fails unless the folder of a file can be made and written.
writable() {
	local dir
	dir=$(dirname "$1")
	while [ ! -e "$dir" ]; do dir=$(dirname "$dir"); done
	[ -w "$dir" ] && return
	[ "$verb" = install ] || fail "you may not write to $dir; try: sudo make uninstall PREFIX=$prefix"
	fail "you may not write to $dir; try: make install PREFIX=~/.local, or: make build && sudo make install PREFIX=$prefix"
}

remove() {
	rm -f "$program" "$restic" "$pages"/warren.1 "$pages"/warren-*.1
	for c in "${completions[@]}"; do rm -f "$root/${c#*:}"; done
}

put() {
	mkdir -p "$(dirname "$3")"
	install -m "$1" "$2" "$3"
}

[[ -z $stage || $prefix/ == /* ]] || fail "with DESTDIR, PREFIX must be an absolute path; try: PREFIX=/$prefix"
writable "$program"
writable "$restic"
writable "$pages/warren.1"
for c in "${completions[@]}"; do writable "$root/${c#*:}"; done

if [ "$verb" = uninstall ]; then
	if grep -qsF "ExecStart=$program " /etc/systemd/system/warren.service; then
		fail "the service runs $program; try: sudo $program uninstall, and then this again"
	fi
	remove
	echo "uninstall: warren is not in $root any more; state folders are kept"
	exit
fi

# Under sudo the tree is somebody else's, and a build would leave root's files in it.
if [ -O Makefile ] && command -v go >/dev/null; then
	MAKEFLAGS='' make build
fi
for built in bin/warren bin/restic; do
	[ -x $built ] || fail "$built is not built; try: make build, without sudo, and then this again"
done

share=$(mktemp -d)
trap 'rm -rf "$share"' EXIT
bin/warren --json manual "$share" >/dev/null
umask 022
remove # the pages of verbs that are gone
put 755 bin/warren "$program"
put 755 bin/restic "$restic"
mkdir -p "$pages"
install -m 644 "$share"/man1/*.1 "$pages"
for c in "${completions[@]}"; do put 644 "$share/completions/${c%%:*}" "$root/${c#*:}"; done
echo "install: $program, with its manual pages and completions in $root/share"

[ -z "$stage" ] || exit 0
found=$(command -v warren || true)
if [ -z "$found" ]; then
	echo "install: $prefix/bin is not in PATH; try: export PATH=\"$prefix/bin:\$PATH\""
elif [ ! "$found" -ef "$program" ]; then
	echo "install: the command warren is still $found; try: export PATH=\"$prefix/bin:\$PATH\""
fi
