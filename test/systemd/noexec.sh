# Helper programs on a noexec /var, with vm.memfd_noexec=2, and with both. That setting belongs to
# the container's pid namespace. Read by test/systemd.sh.
# shellcheck shell=bash

[ -e /proc/sys/vm/memfd_noexec ] || { skip_scenario "it needs Linux 6.3"; return; }
install -m 755 bin/warren bin/restic "$work/root/usr/local/bin/"
CGO_ENABLED=0 go build -o "$work/root/opt/look" ./test/look
echo "127.0.0.1 localhost" >>"$work/root/etc/hosts"
box mount --bind /var /var
box warren init --name lab --node box >/dev/null 2>&1
box warren install >/dev/null 2>&1
box sh -c 'echo kept >/srv/file; printf "#!/bin/sh\necho ran\n" >/root/script.sh'
box systemd-run -q Xvfb :7 -noreset -screen 0 640x480x24

# harden OPTION VALUE restarts the node with that option of /var and that value of the setting.
harden() {
	echo "systemd: /var is $1, and vm.memfd_noexec=$2"
	box mount -o "remount,bind,$1" /var
	nsenter -t "$first" -p sysctl -qw "vm.memfd_noexec=$2"
	box systemctl restart warren
	until_true says '"leader": "box"' box warren status --json
	refused "a script runs" 0 ran box warren run box --user lena --yes --script /root/script.sh
}
# helpers_run NAME tries each helper program. NAME is for a new source and a new unit.
helpers_run() {
	until_true says 42 box warren query 'vector(42)'
	echo "ok  the telemetry program answers"
	box warren sources add tcp "$1" 192.0.2.1:41820 --poller box --every 1s >/dev/null 2>&1
	until_true says "^$1 .* online +box" box warren sources
	echo "ok  the poller program polls"
	refused "restic saves" 0 'backed up 1 file' box warren snapshots take box
	box systemd-run -q --unit "$1" xterm -display :7 -geometry 100x36 -e sh -c 'while sleep 0.03; do head -c 3000 /dev/urandom | base64 -w0; done'
	refused "the codec helper encodes" 0 '^a video$' box timeout 60 /opt/look -video "$(box warren desktop box --no-open)" box
	box systemctl stop "$1"
	refused "doctor is content" 0 'ok  *programs' box warren doctor
}

harden noexec 0
box warren snapshots stores add nas --on box --dir /var/backups/store >/dev/null 2>&1
box warren snapshots plans add files box --store nas --every '0 2 29 2 *' --path /srv >/dev/null 2>&1
helpers_run first

harden exec 2
helpers_run second

harden noexec 2
both='vm.memfd_noexec=2 .* /var/lib/warren.* is mounted noexec'
refused "doctor fails, and names both" 1 "WRONG  *programs .*$both" box warren doctor
refused "... and the part that has failed" 1 'WRONG  *parts .*telemetry' box warren doctor
refused "a backup names both too" 1 "$both" box warren snapshots take box
