# File systems that errors have stopped, as the confined service sees them. Read by test/vm.sh.
# shellcheck shell=bash

# new_disk NAME prints the loop device of an empty disk.
new_disk() { box sh -ec "truncate -s 320M /srv/$1.img; losetup --find --show /srv/$1.img"; }

# kill_disk NAME makes further reads and writes fail. With a size of 0, Linux would check no bounds.
kill_disk() { box sh -ec "truncate -s 512 /srv/$1.img; losetup --set-capacity ${disk[$1]}"; }

# new_filesystem NAME TYPE [OPTIONS] mounts one at /mnt/NAME.
new_filesystem() {
	disk[$1]=$(new_disk "$1")
	box "mkfs.$2" -q "${disk[$1]}" >/dev/null
	box mount --mkdir -o "${3:-defaults}" "${disk[$1]}" "/mnt/$1"
}

# new_mirror NAME UUID_PREFIX makes a btrfs RAID 1 of the disks NAME and NAME-2.
new_mirror() {
	disk[$1]=$(new_disk "$1")
	disk[$1-2]=$(new_disk "$1-2")
	box mkfs.btrfs -q -d raid1 -m raid1 -L "$1" -U "$2-0000-4000-8000-000000000000" "${disk[$1]}" "${disk[$1-2]}" >/dev/null
}

trigger_ext4_error() { box sh -c "echo test >/sys/fs/ext4/${disk[$1]#/dev/}/trigger_fs_error"; }
takes_writes() { box dd if=/dev/zero "of=/mnt/$1/$RANDOM" count=1 conv=fsync >/dev/null && box sync -f "/mnt/$1" >/dev/null; }
refuses_files() { ! takes_writes "$1" && ! box touch "/mnt/$1/$RANDOM"; }

declare -A disk
new_filesystem ext4-error ext4 errors=remount-ro
new_filesystem ext4-dead ext4 errors=continue
new_filesystem ext4-shutdown ext4
new_filesystem xfs-shutdown xfs
new_filesystem btrfs-dead btrfs
new_filesystem hidden xfs
box sh -ec "umount /mnt/hidden; rmdir /mnt/hidden; mount --mkdir ${disk[hidden]} /var/tmp/hidden"

# These have to raise no alert.
new_filesystem ext4-continues ext4 errors=continue
new_filesystem ext4-readonly ext4 ro
new_filesystem xfs-healthy xfs
new_mirror healthy 11111111
box mount --mkdir "${disk[healthy]}" /mnt/healthy

# The service sees the mounts that exist when it starts as read-only.
box systemctl restart warren
options=$(box findmnt --task "$(box systemctl show --value -p MainPID warren)" -no VFS-OPTIONS /mnt/ext4-error)
same "the service is confined" "${options%%,*}" ro

trigger_ext4_error ext4-error
trigger_ext4_error ext4-continues
takes_writes ext4-dead # with its directory in the cache, the next write gets as far as the journal
kill_disk ext4-dead
kill_disk btrfs-dead
box xfs_io -x -c shutdown /mnt/ext4-shutdown
box xfs_io -x -c shutdown /mnt/xfs-shutdown
box xfs_io -x -c shutdown /var/tmp/hidden
for name in ext4-error ext4-dead ext4-shutdown xfs-shutdown btrfs-dead; do
	until_true refuses_files $name
done
takes_writes ext4-continues || fail "errors=continue has stopped the file system"

new_mirror missing 22222222
box wipefs -qa "${disk[missing-2]}"
box udevadm settle
box btrfs device scan --forget
box mount --mkdir -o degraded "${disk[missing]}" /mnt/missing

new_mirror dying 33333333
box mount --mkdir "${disk[dying]}" /mnt/dying
kill_disk dying-2
takes_writes dying || fail "the mirror has not outlived one disk"

becomes "the stopped file systems alert, and no others" \
	"/mnt/btrfs-dead, /mnt/ext4-dead, /mnt/ext4-error, /mnt/ext4-shutdown, /mnt/xfs-shutdown, /var/tmp/hidden" critical_alerts MountReadOnly
becomes "the degraded mirrors alert, and no others" "btrfs 22222222 missing, btrfs 33333333 dying" critical_alerts ArrayDegraded

# Without a repair, ext4 still remembers its error.
for name in ext4-error ext4-shutdown xfs-shutdown; do
	box umount /mnt/$name
done
box sh -ec "umount /var/tmp/hidden; mount ${disk[hidden]} /var/tmp/hidden"
box mount -o errors=remount-ro "${disk[ext4-error]}" /mnt/ext4-error
box mount "${disk[ext4-shutdown]}" /mnt/ext4-shutdown
box mount "${disk[xfs-shutdown]}" /mnt/xfs-shutdown
box btrfs replace start -B 2 "$(new_disk spare)" /mnt/missing >/dev/null

becomes "mounting them again ends their alerts" "/mnt/btrfs-dead, /mnt/ext4-dead" critical_alerts MountReadOnly
becomes "a new disk ends the mirror's alert" "btrfs 33333333 dying" critical_alerts ArrayDegraded

box sh -ec 'umount /mnt/* /var/tmp/hidden; losetup --detach-all; rm /srv/*.img'
