# The only controller of a mesh runs a released version, and is updated to the deb of dist/. The new
# version leads, makes a change and keeps crashing on probation. Read by test/systemd.sh.
# shellcheck shell=bash

format9=ee2e3e5764a4935d68de8ee16210d35e39221451
format13=f34fbf473a598436490048cbe43ed943f0d58eb6
format18=069cf475f8f541c0f11af88a12eae96f9f9e9d3c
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

# rolls_back_to FORMAT COMMIT
rolls_back_to() {
	local format=$1 job
	install -m 755 "$(go run ./scripts/released "$2")" "$work/root/usr/local/bin/warren"
	box warren init --name own --node box >/dev/null 2>&1
	box warren install --now >/dev/null 2>&1
	until_true leads_with "$format"

	job=$(box warren update box --yes -- /opt/new.deb 2>/dev/null)
	until_true leads_with "$newest"
	box warren device set box --tag +probation --yes >/dev/null 2>&1
	until_true crash_unless_it_reads "$format"

	until_true leads_with "$format"
	refused "a controller that has led is rolled back to format $format" 1 'rolled back' wait_for_job "$job"
	refused "... keeps the change that the new version has made" 0 probation box warren devices --json
	refused "... and has a whole audit log" 0 '"ok": true' box warren audit verify --json

	job=$(box warren update box --yes -- /opt/new.deb 2>/dev/null)
	refused "... and can be updated again" 0 'warren was updated' wait_for_job "$job"
	box warren uninstall --yes 2>/dev/null
	box rm -rf /var/lib/warren /usr/local/bin/warren
}

rolls_back_to 9 "$format9"
rolls_back_to 13 "$format13"
rolls_back_to 18 "$format18"
