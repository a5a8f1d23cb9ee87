# The only controller of a mesh runs the previous release, and is updated to the deb of dist/. The new
# version leads, makes a change and keeps crashing on probation. Read by test/systemd.sh.
# shellcheck shell=bash

released=$(go run ./scripts/released)
previous=$("$released" version --format)
newest=$(bin/warren version --format)
cp "$(ls dist/*_"$(dpkg --print-architecture)".deb)" "$work/root/opt/new.deb"

service_pid() { box systemctl show -P MainPID warren; }
# leads_with FORMAT is true once the controller leads, with a program that reads up to that format.
leads_with() {
	[ "$(box "/proc/$(service_pid)/exe" version --format)" = "$1" ] && says '"leader": "box"' box warren status --json
}
# crash_unless_it_reads FORMAT kills the new version, since a single crash does not end a probation.
crash_unless_it_reads() {
	local pid reads
	pid=$(service_pid)
	reads=$(box "/proc/$pid/exe" version --format) || return 1
	[ "$reads" != "$newest" ] || box kill -KILL "$pid"
	[ "$reads" = "$1" ]
}
wait_for_job() { box timeout 400 warren job show "$1" --wait; }
replace_key() { box warren technicians replace-recovery-key "/root/$1" --recovery-key /var/lib/warren/recovery.txt --yes; }

install -m 755 "$released" "$work/root/usr/local/bin/warren"
box warren init --name own --node box >/dev/null 2>&1
box warren install --now >/dev/null 2>&1
until_true leads_with "$previous"

job=$(box warren update box --yes -- /opt/new.deb 2>/dev/null)
until_true leads_with "$newest"
box warren device set box --tag +probation --yes >/dev/null 2>&1
refused "a controller on probation does not raise the format" 6 'is being updated' replace_key early.txt
until_true crash_unless_it_reads "$previous"

until_true leads_with "$previous"
refused "a controller that has led is rolled back" 1 'rolled back' wait_for_job "$job"
refused "... keeps the change that the new version has made" 0 probation box warren devices --json
refused "... and has a whole audit log" 0 '"ok": true' box warren audit verify --json

job=$(box warren update box --yes -- /opt/new.deb 2>/dev/null)
refused "... can be updated again" 0 'warren was updated' wait_for_job "$job"
refused "... and raises the format afterwards" 0 'new recovery key' replace_key new.txt
