#!/usr/bin/env bash
# make lab-vm: warren as a service on Debian's own kernel, under QEMU. It needs root and an
# amd64 host, but no KVM. The guest is the device "box". Its controller "tech" runs outside,
# in a network namespace without an uplink. The scenarios of test/vm share one guest:
#
#   firewalld    sessions and jobs behind its default rules, and doctor's advice for a port
#   filesystems  ext4, XFS and btrfs after errors, and arrays that lose a disk
#   reboot       reboots by an action and by a command raise no alert
#   power-cut    it raises MachineDown, and loses no acknowledged write
#   clock-behind a device with an empty battery is entered, and refusals name the clock
#   clock-ahead  a controller's clock jumps five years, and loses no history or schedule
#
# LAB="NAME ..." picks scenarios. The logs of the last run stay in bin/vm/logs.
set -euo pipefail
cd "$(dirname "$0")/.."

fail() {
	echo "vm: $*" >&2
	exit 1
}

read -r -a scenarios <<<"${LAB:-firewalld filesystems reboot power-cut clock-behind clock-ahead}"
for scenario in "${scenarios[@]}"; do
	[ -f "test/vm/$scenario.sh" ] || fail "there is no scenario $scenario; try: ls test/vm"
done

# Every process, mount and interface of a run ends with these namespaces.
if [ "${1:-}" != --inside ]; then
	[ "$(id -u)" = 0 ] || fail "namespaces need root; try: sudo make lab-vm"
	[ "$(uname -m)" = x86_64 ] || fail "the guest runs bin/warren, and is an amd64 machine; try an amd64 host"
	test/vm-image.sh
	exec unshare --net --pid --mount-proc --kill-child test/vm.sh --inside
fi

image=$PWD/bin/vm
logs=$image/logs
work=$(mktemp -d)
qemu=

finish() {
	local status=$?
	if [ $status != 0 ]; then
		(patience=20 box journalctl -u warren --no-pager) >"$logs/box.log" 2>&1 || true
		echo "vm: the logs are in $logs" >&2
	fi
	jobs -pr | xargs -r kill
	wait
	rm -rf "$work"
	exit $status
}
trap finish EXIT
trap 'exit 130' INT TERM

# tech is warren on the controller.
tech() { timeout 300 bin/warren --state "$work/tech" "$@"; }

# box runs a command in the guest, as root. It prints the command's errors with its output.
box() {
	local code output
	printf '%s\n' "$(printf '%q ' "$@")" >&3
	read -r -u 4 -t "${patience:-600}" code output || fail "the guest does not answer to: $*"
	base64 -d <<<"$output"
	return "$code"
}

# until_true repeats a command for up to five minutes.
until_true() {
	local deadline=$((SECONDS + 300))
	until "$@" >"$work/last" 2>&1; do
		((SECONDS < deadline)) || fail "did not come true within five minutes: $*"$'\n'"$(<"$work/last")"
		sleep 3
	done
}

# same NAME GOT WANT
same() {
	[ "$2" = "$3" ] || fail "$1: got \"$2\", want \"$3\""
	echo "ok  $1"
}

# prints WANT COMMAND ... is true if that is the command's output.
prints() {
	local got
	got=$("${@:2}") || true
	echo "got: $got"
	[ "$got" = "$1" ]
}

# becomes NAME WANT COMMAND ... waits until the command prints WANT.
becomes() {
	until_true prints "${@:2}"
	echo "ok  $1"
}

box_state() { tech device box --json | jq -r .state; }

# critical_alerts RULE lists the things, or else the machine, for which a rule fires.
critical_alerts() {
	tech alerts --json | jq -r --arg rule "$1" '
		map(select(.name == $rule and .device == "box" and .state == "firing" and .severity == "critical")
			| .labels.mount // .labels.array // .device) | sort | join(", ")'
}

# power_on boots the guest. QEMU ends when the guest reboots, so that a scenario decides
# how long it stays away. The second disk is the program to install.
power_on() {
	qemu-system-x86_64 -nodefaults -no-reboot -display none -accel tcg -m 1536 \
		-kernel "$image/vmlinuz" -initrd "$image/initrd.img" \
		-append 'root=/dev/vda ro quiet console=ttyS0 net.ifnames=0 mitigations=off no_timer_check norandmaps' \
		-drive "file=$work/disk.qcow2,if=virtio" -drive file=bin/warren,if=virtio,format=raw,readonly=on \
		-netdev tap,id=lan,ifname=lan0,script=no,downscript=no -device virtio-net-pci,netdev=lan,romfile= \
		-chardev "pipe,id=commands,path=$work/commands" -device virtio-serial-pci -device virtserialport,chardev=commands \
		-device virtio-rng-pci -serial "file:$logs/console.log" >"$logs/qemu.log" 2>&1 &
	qemu=$!
	box uname -r >"$work/kernel"
	echo "ok  Linux $(<"$work/kernel") is booted"
}

is_off() { ! kill -0 "$qemu" 2>/dev/null; }

make_hardware() {
	ip link set lo up
	ip tuntap add lan0 mode tap
	ip address add 192.0.2.1/24 dev lan0
	ip link set lan0 up

	qemu-img create -q -f qcow2 -F raw -b "$image/disk.img" "$work/disk.qcow2"
	mkfifo "$work"/commands.{in,out}
	exec 3<>"$work/commands.in" 4<>"$work/commands.out"
}

# The controller leaves this computer's logind, /etc/hosts and package lists alone.
start_controller() {
	tech init --name lab --node tech >"$logs/tech.log" 2>&1
	DBUS_SYSTEM_BUS_ADDRESS=unix:path=$work/no-bus APT_CONFIG=$PWD/scripts/testdata/apt.conf \
		bin/warren --state "$work/tech" up --tun kernel --names off --listen :42000 >>"$logs/tech.log" 2>&1 &
	until_true tech alerts
}

install_warren() {
	box sh -ec "head -c $(stat -c %s bin/warren) /dev/vdb | install /dev/stdin /usr/local/bin/warren"
	box warren join "$(tech invite --no-approval 2>/dev/null)" --name box --yes >"$logs/install.log"
	box warren install --now >>"$logs/install.log"
	box sync
	becomes "warren runs as a service" online box_state
}

rm -rf "$logs"
mkdir "$logs"
make_hardware
power_on
start_controller
install_warren

for scenario in "${scenarios[@]}"; do
	echo "vm: $scenario"
	# shellcheck source=/dev/null
	. "test/vm/$scenario.sh"
done
echo "vm: all is well"
