# A power cut raises MachineDown, and loses nothing that was acknowledged. Killing QEMU drops the
# guest's page cache, which shows a missing fsync, but tears no write. Read by test/vm.sh.
# shellcheck shell=bash

# The guest also becomes the controller of a second mesh, since controllers take the writes.
inner() { box warren --state /root/inner "$@"; }
start_inner() {
	box systemd-run -q warren --state /root/inner up --loopback --listen 127.0.0.1:42001
	until_true inner tickets
}

inner init --name inner --node hq >/dev/null
start_inner
until_true inner register set vendors name=first
box sh -ec 'warren --state /root/inner policy show >/run/policy 2>/dev/null; echo "// before the cut" >>/run/policy'

# From here on, only an fsync brings data to the disk.
box sysctl -q vm.dirty_writeback_centisecs=0
box mount -o remount,commit=3600 /

job=$(tech job create box --yes --user root --json -- sh -c 'echo started >>/root/starts; sync /root/starts; sleep 3600' | jq -r .id)
until_true box test -s /root/starts
inner policy apply /run/policy --yes >/dev/null
inner register set vendors name=last >/dev/null
inner tickets open 'Before the cut' >/dev/null
box sh -c 'echo lost >/root/unsynced'

kill -KILL "$qemu"
wait "$qemu" 2>/dev/null || true
becomes "a power cut raises MachineDown" box critical_alerts MachineDown

power_on
box test ! -s /root/unsynced || fail "the cut has kept unsynced data, so it proves nothing"
becomes "the alert ends" "" critical_alerts MachineDown

is_interrupted() { tech job show "$job" --json | grep 'lost power'; }
until_true is_interrupted
same "the running job is reported, and not repeated" "$(box cat /root/starts)" started

start_inner
count_lines() { inner "${@:2}" | grep -c "$1"; }
becomes "the policy is kept" 1 count_lines 'before the cut' policy show
becomes "the register's rows are kept" 2 count_lines '\<first\>\|\<last\>' register list vendors
becomes "the ticket is kept" 1 count_lines 'Before the cut' tickets
until_true inner audit verify
echo "ok  the audit log verifies"
inner down >/dev/null
