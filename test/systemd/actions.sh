# Built-in actions under a real systemd. Read by test/systemd.sh.
# shellcheck shell=bash

founded
joined

# unit NAME COMMAND writes a service.
unit() { printf '[Service]\nExecStart=%s\n[Install]\nWantedBy=multi-user.target\n' "$2" >"$work/root/etc/systemd/system/$1.service"; }
unit nap 'sleep infinity'
unit doomed false
box systemctl daemon-reload
pid() { box systemctl show --value -p MainPID "$1"; }

same "a service is started" "$(tech service start box -- nap)" "nap is running"
before=$(pid nap)
same "and restarted" "$(tech service restart box --yes -- nap)" "nap is running"
[ "$(pid nap)" != "$before" ] || fail "nap still has the pid $before"
same "enabled" "$(tech service enable box -- nap)" "nap is enabled"
same "disabled" "$(tech service disable box --yes -- nap)" "nap is disabled"
same "and stopped" "$(tech service stop box --yes -- nap)" "nap is stopped"
refused "one that fails" 1 'doomed' tech service start box -- doomed
refused "one that is not there" 1 'there is no service nosuch' tech service start box -- nosuch
box systemctl reset-failed
refused "the node is not killed" 1 'it is warren itself' tech process kill box --yes -- "$(pid warren)"
before=$(pid warren)
same "the node restarts itself, and reports it" "$(tech service restart box --yes -- warren 2>/dev/null)" "warren is running"
[ "$(pid warren)" != "$before" ] || fail "the node still has the pid $before"

box dpkg --purge ufw >/dev/null # warren makes no firewall beside it
refused "a firewall and password rules" 0 'password-rules: fixed' tech posture fix box --yes
until_true pong
refused "Ctrl-C calls a reboot off" 124 'called off' box timeout --foreground -s INT 5 /opt/tech --state /root/tech reboot box --yes --delay 1h

# The technician's node goes down with the container, so the controller keeps the job.
tech_at_boot
boot=$(box cat /proc/sys/kernel/random/boot_id)
job=$(tech reboot box --yes --delay 2s --name reboot 2>/dev/null)
reboots
[ "$(box cat /proc/sys/kernel/random/boot_id)" != "$boot" ] || fail "the boot ID is still $boot"
came_back() { tech job show "$job" --json | grep "\"before\": \"$boot\""; }
until_true came_back
same "the reboot is done once it is back" "$(tech job show "$job" --json | grep -c '"state": "\(failed\|running\)"' || true)" 0
same "the firewall is back" "$(box nft list tables | grep -c warren_firewall)" 1

until_true pong
same "a shutdown answers first" "$(tech shutdown box --yes --delay 0s)" "the machine powers off in 20 s"
until_true ended
code=0
wait "$container" || code=$?
container=
same "and the container powers off" "$code" 0
