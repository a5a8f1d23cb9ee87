#!/bin/sh
# Before each of the package's scripts. later VERB has systemd do VERB to the
# node once no package manager has been at work for three seconds: the one that
# runs this script may run in a terminal of that node, and would end with it.
# It looks at the locks of dpkg, apt, rpm and dnf 5, and who wrote those of dnf
# and zypper.
later() {
	! systemctl is-active --quiet "warren-$1.service" || return 0 # one waits already
	systemd-run --quiet --collect --unit="warren-$1" --description="$1 of warren once packages are installed" /bin/sh -c '
at_work() {
	for pid in $(sed -n "s/.*POSIX.* WRITE *\([0-9][0-9]*\) .*/\1/p" /proc/locks); do
		! ls -l "/proc/$pid/fd" 2>/dev/null | grep -Eq "/(dpkg/lock|dpkg/lock-frontend|rpm/[.]rpm[.]lock|dnf/rpmtransaction[.]lock)$" || return 0
	done
	for pid in $(cat /var/lib/dnf/rpmdb_lock.pid /run/zypp.pid 2>/dev/null); do
		! grep -Eqs "dnf|yum|zypp" "/proc/$pid/cmdline" || return 0
	done
	return 1
}
idle=0
while [ $idle -lt 3 ]; do
	sleep 1
	idle=$((idle + 1))
	! at_work || idle=0
done
systemctl "$0" warren.service
[ "$0" != stop ] || rm -f /var/lib/warren/holder.sock
[ "$0" != stop ] || systemctl daemon-reload
' "$1" || systemctl --no-block "$1" warren.service
}

