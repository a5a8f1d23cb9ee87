#!/usr/bin/env bash
# Makes the Debian that test/vm.sh boots: disk.img, vmlinuz and initrd.img in bin/vm.
# It does nothing while this file is unchanged.
set -euo pipefail
version=$(sha256sum <"$0")
cd "$(dirname "$0")/.."

image=$PWD/bin/vm
root=$image/root
[ "$(cat "$image/done" 2>/dev/null)" != "$version" ] || exit 0

echo "vm: making a Debian in bin/vm (once)"
rm -rf --one-file-system "$image"
mkdir -p "$image"

# These files are in place before the packages are installed. A short list of modules
# keeps the initramfs small, and so the boot quick.
add_file() { install -D -m "${2:-644}" /dev/stdin "$image/files/$1"; }
printf '%s\n' MODULES=list FSTYPE=ext4 RESUME=none COMPRESSLEVEL=1 | add_file etc/initramfs-tools/conf.d/lab
printf '%s\n' virtio_pci virtio_blk virtio_net virtio_console | add_file usr/share/initramfs-tools/modules.d/lab
echo '/dev/vda / ext4 errors=remount-ro 0 1' | add_file etc/fstab
echo '127.0.0.1 localhost box' | add_file etc/hosts

# Commands arrive on a serial port, which no firewall affects. A request is a line of shell.
# Its answer is a line with the exit code and the output in base64.
add_file usr/local/sbin/lab-commands 755 <<'SCRIPT'
#!/bin/bash
ip address add 192.0.2.2/24 dev eth0
ip link set eth0 up

exec 3<>"$(ls /dev/vport*)"
while read -r -u 3 request; do
	(eval "$request") >/run/lab-output 2>&1 3>&-
	echo "$? $(base64 -w 0 /run/lab-output)" >&3
done
SCRIPT
add_file etc/systemd/system/lab-commands.service <<'UNIT'
[Service]
User=root
ExecStart=/usr/local/sbin/lab-commands
Restart=always
[Install]
WantedBy=multi-user.target
UNIT

packages=linux-image-cloud-amd64,zstd,systemd-sysv,udev,dbus,netbase,iproute2,procps,nftables,firewalld,e2fsprogs,xfsprogs,btrfs-progs
if ! unshare --mount mmdebstrap --mode=root --variant=apt --include=$packages --dpkgopt=force-unsafe-io \
	--setup-hook="sync-in '$image/files' /" bookworm "$root" \
	"deb ${MIRROR:-http://deb.debian.org/debian} bookworm main" >"$image/log" 2>&1; then
	tail -n 20 "$image/log" >&2
	exit 1
fi

echo box >"$root/etc/hostname"
truncate -s 0 "$root/etc/resolv.conf" "$root/etc/apt/sources.list"
tr -d - </proc/sys/kernel/random/uuid >"$root/etc/machine-id"
# Each scenario starts the services that it needs.
rm -f "$root"/etc/systemd/system/{multi-user,timers}.target.wants/*
ln -s ../lab-commands.service "$root/etc/systemd/system/multi-user.target.wants/"

cp -L "$root/vmlinuz" "$root/initrd.img" "$image"
mke2fs -q -t ext4 -d "$root" "$image/disk.img" 6G
rm -rf --one-file-system "$root" "$image/files"
echo "$version" >"$image/done"
