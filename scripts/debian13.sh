#!/usr/bin/env bash
# Runs the tests of Wayland desktops on Debian 13's compositors and PipeWire. The
# first run installs them into bin/debian13 (1.3 GB). Nothing outlives the
# namespaces of a run.
set -euo pipefail
cd "$(dirname "$0")/.."

root=$PWD/bin/debian13
packages=dbus-daemon,libgl1-mesa-dri,libegl-mesa0,wev,wl-clipboard,weston,sway,swayidle,mutter,gnome-shell,kwin-wayland,pipewire,wireplumber,xwayland,xvfb
if [ "$(cat "$root/complete" 2>/dev/null)" != "$packages" ]; then
	rm -rf "$root"
	mkdir -p bin
	unshare --mount mmdebstrap --mode=root --variant=apt --include=$packages \
		--keyring=/usr/share/keyrings/debian-archive-keyring.gpg trixie "$root" "deb ${MIRROR:-http://deb.debian.org/debian} trixie main"
	tr -d - </proc/sys/kernel/random/uuid >"$root/etc/machine-id"
	echo "$packages" >"$root/complete"
fi
go test -c -o "$root/usr/local/bin/wayland.test" ./session/screen/wayland
unshare --mount --pid --net --ipc --fork --kill-child bash -ec '
	mount -t proc proc "$0/proc"
	for folder in run tmp dev/shm; do
		mkdir -p "$0/$folder"
		mount -t tmpfs none "$0/$folder"
	done
	mkdir -p "$0/run/systemd/users" "$0/run/systemd/seats"
	chroot "$0" wayland.test "$@" || exit # the shell stays process 1, which a test needs to be older than itself
' "$root" "$@"
