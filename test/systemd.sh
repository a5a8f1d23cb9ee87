#!/usr/bin/env bash
# make lab-systemd: warren as a service of systemd, in a Debian that is booted
# in a container. It needs root, and about a minute once for the Debian, which
# stays in bin/lab. Each scenario of test/systemd has a Debian of its own:
#
#   readme   each command of the README, on six Debians with the deb and ufw
#   rebuild  the only controller of the README's mesh is deleted, and comes back from a member
#   access   a technician with the default grant, on a device and on the admin's machine
#   service  warren install, confinement, terminals through it, kill -9
#   confined backups, restores and all else that takes a path, in /home and /tmp
#   noexec   helper programs on a noexec /var, with vm.memfd_noexec=2, and with both
#   return   what ends the node, and what is left to run from terminals
#   login    a terminal beside one of sshd; closed accounts, a broken PAM, a hung directory
#   intruder logins through sshd, a new key and a changed firewall, as events and alerts
#   package  the deb of dist/: installed, joined, upgraded, removed, purged
#   upgrade  the previous release's deb and rpm, upgraded from within a terminal of their node
#   begin    the deb on a machine in no mesh: a page founds one, the service takes over
#   rpm      the rpm of dist/, by Debian's rpm: its scripts, run by rpm
#   line     the install line: an altered download, then from nothing to a monitored machine
#   small    the small deb: its update, and the poller program that it fetches as a gateway
#   inventory  services, accounts and logins, as the confined service reads them
#   names    split DNS by systemd-resolved, /etc/hosts, and a gateway under the unit
#   actions  services, the firewall fix, a reboot and a shutdown, as jobs
#   jobs     scopes of jobs, their limit of tasks, and a job that restarts the service
#   later    schedules, windows, and a failing check with its alert and remediation
#   disk     jobs that fill the disk of the state folder, and jobs that clean it up
#   patches  apt through the node: an installation, an update with a reboot, its undo
#   vulnerabilities  a package is found, patched by the job, and then clean
#   update   warren update: good packages, broken ones that are rolled back, a power failure
#   rollback  a lone controller whose update fails goes back to a released version
#
# LAB="NAME ..." runs only those, and EXCEPT="NAME ..." all others. Ends with "systemd: all is well", or at what is not.
set -euo pipefail
cd "$(dirname "$0")/.."
[ "$(id -u)" = 0 ] || { echo "systemd: the container needs root; try: sudo make lab-systemd" >&2; exit 3; }

debian=$PWD/bin/lab/debian
packages=systemd,systemd-sysv,dbus,iproute2,needrestart,procps,rpm,tmux,xvfb,openbox,systemd-resolved,dnsmasq-base,nftables,wget,ufw,openssh-server,sudo,libpam-systemd,dbus-user-session,libnss-extrausers,locales,xterm,bindfs
if [ "$(cat "$debian/done" 2>/dev/null)" != "$packages" ]; then
	rm -rf "$debian"
	mkdir -p "$debian"
	echo "systemd: making a Debian in bin/lab (once)"
	debootstrap --variant=minbase --include="$packages" \
		bookworm "$debian" http://deb.debian.org/debian >"$debian.log" 2>&1 || { tail -n 20 "$debian.log" >&2; exit 1; }
	echo "$packages" >"$debian/done"
fi

work=$(mktemp -d)
container=
# shellcheck source=/dev/null
. test/systemd/machines.sh
# power_off ends the container, and what the scenario did to the Debian is gone.
power_off() {
	remove_machines
	if [ -n "$container" ]; then
		kill "$container" 2>/dev/null || true
		wait "$container" 2>/dev/null || true
		container=
	fi
	umount "$work/root" 2>/dev/null || true
	umount "$work" 2>/dev/null || true
}
finish() {
	status=$?
	trap - EXIT
	if [ $status != 0 ] && [ -n "$container" ]; then
		box journalctl -u warren -u warren-update -u tech -n 30 --no-pager >&2 || true
		show_journals_of_machines
	fi
	power_off
	rmdir "$work" 2>/dev/null || true
	exit $status
}
trap finish EXIT
trap 'exit 130' INT TERM

# power_on boots a fresh Debian.
power_on() {
	mount -t tmpfs -o mode=755 warren-lab "$work"
	mkdir "$work"/{upper,scratch,root}
	mount -t overlay -o "lowerdir=$debian,upperdir=$work/upper,workdir=$work/scratch" warren-lab "$work/root"
	boot_container
	until_true booted
	echo "ok  Debian is booted"
	box useradd --create-home --shell /bin/bash lena
	box ip link add lan0 type veth peer name lan1
	box ip addr add 192.0.2.1/24 dev lan0
	box ip link set lan0 up
	box ip link set lan1 up
}

# make starts its recipes with glibc's two reserved signals ignored, and every service in the
# container would inherit that. Only the system call itself can reset those two.
# shellcheck disable=SC2016
reset_reserved_signals='require "syscall.ph"; my $default = "\0" x 32; syscall(SYS_rt_sigaction(), $_, $default, 0, 8) for 32, 33; exec @ARGV'

boot_container() {
	perl -e "$reset_reserved_signals" systemd-nspawn -q -D "$work/root" --boot --register=no --keep-unit --private-network --console=pipe \
		</dev/null >"$work/boot.log" 2>&1 &
	container=$!
}

first=
# booted looks for the first process anew each time: the one that nspawn starts
# before it ends soon.
booted() {
	first=$(pgrep -P "$container" | head -n 1) && [ -n "$first" ] && box systemctl is-system-running
}
# box runs a command in the container, as its root.
box() { nsenter -t "$first" -m -u -i -n -p -- env -i PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin HOME=/root LANG=C.UTF-8 "$@"; }
# tech is warren as the technician's node, whose program is not the service's.
tech() { box /opt/tech --state /root/tech "$@"; }

# skip_scenario ends a scenario that this machine cannot run.
missing=
skip_scenario() {
	[ -z "${LAB:-}${EXCEPT:-}" ] || fail "$scenario: $*"
	missing+=" $scenario"
	echo "systemd: $scenario is not run: $*"
}
fail() { echo "systemd: $*" >&2; exit 1; }
# until_true repeats a command for up to a minute.
until_true() {
	for _ in $(seq 300); do
		if "$@" >"$work/last" 2>&1; then return 0; fi
		sleep 0.2
	done
	cat "$work/last" >&2
	fail "did not come true within a minute: $*"
}
# eventually is until_true for what takes minutes: it asks seldom, for up to ten.
eventually() {
	for _ in $(seq 200); do
		if "$@" >"$work/last" 2>&1; then return 0; fi
		sleep 3
	done
	cat "$work/last" >&2
	fail "did not come true within ten minutes: $*"
}
# says PATTERN COMMAND ... is true if a line of the command's output matches.
says() {
	local said
	said=$("${@:2}") || true
	echo "$said"
	grep -Eq -- "$1" <<<"$said"
}
# same NAME GOT WANT
same() { [ "$2" = "$3" ] || fail "$1: got \"$2\", want \"$3\""; echo "ok  $1"; }
# refused NAME CODE TEXT COMMAND ... must end with CODE and say TEXT.
refused() {
	local name=$1 code=$2 text=$3 got=0
	shift 3
	"$@" >"$work/last" 2>&1 || got=$?
	[ "$got" = "$code" ] || { cat "$work/last" >&2; fail "$name: exit code $got, want $code"; }
	grep -q -- "$text" "$work/last" || { cat "$work/last" >&2; fail "$name: not said: $text"; }
	echo "ok  $name"
}

# founded has a technician's node of another hand found a mesh.
founded() {
	install -m 755 bin/warren "$work/root/opt/tech"
	tech init --name lab --node tech >/dev/null 2>&1
	box systemd-run -q --unit tech /opt/tech --state /root/tech up --tun userspace --listen :42000
	until_true tech status
	until_true leads
}
# joined makes the container the machine "box" of that mesh, with warren as a service.
joined() {
	install -m 755 bin/warren "$work/root/usr/local/bin/warren"
	box warren join "$(tech invite --no-approval 2>/dev/null)" --name box --yes >/dev/null 2>&1
	box warren install --now >/dev/null 2>&1
	until_true ready
	until_true pong
}
# tech_at_boot brings the technician's node and the LAN back after a reboot.
tech_at_boot() {
	cat >"$work/root/etc/systemd/system/tech2.service" <<'UNIT'
[Service]
ExecStartPre=-sh -c "ip link add lan0 type veth peer name lan1 && ip addr add 192.0.2.1/24 dev lan0 && ip link set lan0 up && ip link set lan1 up"
ExecStart=/opt/tech --state /root/tech up --tun userspace --listen :42000
[Install]
WantedBy=multi-user.target
UNIT
	box systemctl enable -q tech2
}
ended() { ! kill -0 "$container" 2>/dev/null; }
# reboots waits for the container to reboot. With --keep-unit, nspawn leaves that to
# whoever has started it (exit code 133).
reboots() {
	local code=0
	eventually ended
	wait "$container" || code=$?
	same "the container reboots" "$code" 133
	boot_container
	until_true booted
}
leads() { tech status --json | grep -q '"leader": "tech"'; }
ready() { box warren status --json | grep -q '"ready": true'; }
pong() { tech ping box; }
# state is what systemd says of the service.
state() { box systemctl "${1:-is-active}" warren 2>/dev/null || true; }

all="access service confined noexec return login intruder package upgrade begin rpm line small inventory names actions jobs later disk patches vulnerabilities update rollback rebuild readme"
for name in ${LAB:-} ${EXCEPT:-}; do
	[[ " $all " == *" $name "* ]] || fail "there is no test $name; try one of: $all"
done

for scenario in $all; do
	[[ " ${EXCEPT:-} " != *" $scenario "* ]] || continue
	[ -z "${LAB:-}" ] || [[ " $LAB " == *" $scenario "* ]] || continue
	echo "systemd: $scenario"
	power_on
	# shellcheck source=/dev/null
	. "test/systemd/$scenario.sh"
	power_off
done
echo "systemd: all is well${missing:+, but for what was not told:$missing}"
