# What the confined service reads of a real systemd. Read by test/systemd.sh.
# shellcheck shell=bash

install -m 755 bin/warren "$work/root/usr/local/bin/warren"
founded
box warren join "$(tech invite --no-approval 2>/dev/null)" --name box --yes >/dev/null 2>&1
box sh -c 'echo "sample-seconds: 5" >/var/lib/warren/warren.yaml'
# Without utmp, as on newer systems, logins are counted in the journal.
box rm /run/utmp
box logger -p auth.info -t sshd 'Failed password for lena from 192.0.2.9 port 4000 ssh2'
box setpriv --reuid lena --regid lena --clear-groups logger -p auth.info -t sshd 'Failed password for root from 192.0.2.9 port 4000 ssh2'
box journalctl --sync
box warren install --now >/dev/null 2>&1
until_true ready

reported() { tech device box --json | grep -- "$1"; }
measured() { curl -sS --unix-socket "$work/root/var/lib/warren/warren.sock" http://warren.sock/metrics | grep -x -- "$1"; }

until_true reported '"systemd-journald"'
until_true measured 'warren_logins_failed_last_hour 1'
echo "ok  services, and failed logins that root's programs logged"

box systemd-run -q --unit doomed false
box useradd --groups sudo eve
until_true reported 'service doomed failed'
until_true reported 'admin user eve appeared'
until_true measured 'warren_service_failed{service="doomed"} 1'
echo "ok  a failed service and a new admin are events"

# It runs for most of the time, and restarts too slowly for systemd to give up.
box systemd-run -q --unit crashing -p Restart=always -p RestartSec=1 sh -c 'sleep 4; exit 1'
box systemctl reset-failed doomed
eventually measured 'warren_service_failed{service="crashing"} 1'
until_true measured 'warren_service_removed{service="doomed"} 1'
echo "ok  a service in a restart loop has failed, and one that is gone says so"

until_true measured 'warren_updates_pending [0-9]*'
same "no section failed or was denied" "$(reported '"cause": "\(failed\|denied\)"' || true)" ""
same "smartctl may ask SATA disks" "$(box systemctl show warren -p CapabilityBoundingSet | grep -o cap_sys_rawio)" cap_sys_rawio
