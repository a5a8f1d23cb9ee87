#!/usr/bin/env bash
# Checks what a build without the codecs says. Then installs bin/warren into a temporary prefix,
# types what the demo prints, and uninstalls.
set -euo pipefail
cd "$(dirname "$0")/.."
dir=$(mktemp -d /tmp/warren-install.XXXXXX) # short, for the sockets
demo=
trap '[ -z "$demo" ] || { kill "$demo"; wait "$demo"; } || true; rm -rf "$dir"' EXIT
prefix="$dir/a prefix"

fail() {
	echo "FAIL install: $*" >&2
	exit 1
}

# eventually repeats a command for two minutes, as internal/testing/waittest does.
eventually() {
	local deadline=$((SECONDS + 120))
	until "$@" >"$dir/said" 2>&1; do
		[ $SECONDS -lt $deadline ] || fail "$*: $(cat "$dir/said" "$dir/demo.log")"
		sleep 0.5
	done
}

# As under sudo, there is no Go to build with.
mkdir "$dir/tools"
for tool in bash dirname find grep install make mkdir mktemp rm; do ln -s "$(command -v $tool)" "$dir/tools"; done
bare_make() { MAKEFLAGS='' PATH=$dir/tools make "$@" 2>&1; }

# Without a C compiler and without apt, a build stops before it compiles anything, and says what to install.
mkdir "$dir/go-only"
for tool in awk git go; do ln -s "$(command -v $tool)" "$dir/go-only"; done
without_codecs() { MAKEFLAGS='' VIDEO='' PATH=$dir/tools:$dir/go-only make "$@" 2>&1; }
for target in build dist; do
	if said=$(without_codecs $target) || [[ $said != *"no video"*"apt-get install libvpx-dev"* || $said == *compiling* ]]; then
		fail "make $target without the codecs said: $said"
	fi
	[[ $(without_codecs -n $target) == *"scripts/setup.sh codec"* ]] || fail "make $target does not install the codecs' packages"
done
said=$(without_codecs check-video VIDEO=optional) || fail "$said"

mkdir -p "$prefix/bin"
echo "the distribution's" >"$prefix/bin/restic"
said=$(bare_make install PREFIX="$prefix") || fail "$said"
cmp bin/restic "$prefix/lib/warren/restic"
[[ $said == *"$prefix/bin is not in PATH"* && $said != *"not found"* ]] || fail "it said: $said"
for file in man/man1/warren.1 man/man1/warren-shell.1 bash-completion/completions/warren zsh/site-functions/_warren fish/vendor_completions.d/warren.fish; do
	grep -qs warren "$prefix/share/$file" || fail "share/$file is missing"
done
said=$(bare_make install DESTDIR="$dir/stage") || fail "$said"
cmp bin/warren "$dir/stage/usr/local/bin/warren"
# zsh and dash pass the tilde on as it is.
said=$(HOME=$dir bare_make uninstall DESTDIR="~/stage") || fail "$said"
[ ! -e "$dir/stage/usr/local/bin/warren" ] || fail "DESTDIR=~/stage is not in the home folder: $said"
[[ $(bare_make install PREFIX=usr DESTDIR="$dir/stage") == *"try: PREFIX=/usr"* ]] || fail "a relative PREFIX was appended to DESTDIR"
if [ "$(id -u)" != 0 ]; then
	mkdir -m 555 "$dir/locked"
	[[ $(bare_make install PREFIX="$dir/locked") == *'try: make install PREFIX=~/.local'* ]] || fail "no advice without write access"
fi

export PATH="$prefix/bin:$PATH" APT_CONFIG=$PWD/scripts/testdata/apt.conf
warren demo --devices 1 --dir "$dir/demo" >"$dir/demo.log" 2>&1 &
demo=$!
eventually grep -q '^  warren shell ' "$dir/demo.log"
eval "$(grep -m 1 '^  eval ' "$dir/demo.log")"
shell=$(grep -m 1 '^  warren shell ' "$dir/demo.log")
eventually eval "$shell <<<'echo in\"\"stalled'"
grep -q installed "$dir/said" || fail "$shell said: $(cat "$dir/said")"

# The installed node finds its restic.
eventually warren snapshots stores add own --on kiosk-1 --dir "$dir/store"
eventually warren snapshots plans add files kiosk-1 --store own --path "$dir/tools"

touch "$prefix/share/man/man1/other.1"
said=$(bare_make uninstall PREFIX="$prefix") || fail "$said"
grep -q distribution "$prefix/bin/restic" || fail "another restic was touched"
rm "$prefix/bin/restic"
left=$(find "$prefix" -type f)
[ "$left" = "$prefix/share/man/man1/other.1" ] || fail "make uninstall left: $left"
echo "ok  	make install"
