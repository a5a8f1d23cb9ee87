# A reboot that a job has ordered raises no MachineDown. Read by test/vm.sh.
# shellcheck shell=bash

count_down_alerts() { tech alerts --json | jq 'map(select(.name == "MachineDown" and .state != "resolved")) | length'; }

# expect_quiet_reboot NAME keeps the guest off for longer than MachineDown waits.
expect_quiet_reboot() {
	until_true is_off
	until_true prints offline box_state
	sleep 30
	same "$1 raises no alert" "$(count_down_alerts)" 0

	power_on
	becomes "the machine is online again" online box_state
	until_true tech shell box -- true
}

until_true tech shell box -- true
job=$(tech reboot box --yes --delay 0s --name reboot 2>/dev/null)
expect_quiet_reboot "warren reboot"
job_state() { tech job show "$job" --json | jq -r .state; }
becomes "the job is done" 'done' job_state

tech job create box --yes --user root -- systemctl reboot >/dev/null 2>&1
expect_quiet_reboot "a command that reboots"
