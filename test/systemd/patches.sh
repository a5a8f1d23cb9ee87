# Software and patches by the real apt, from a repository in the container. Read by
# test/systemd.sh.
# shellcheck shell=bash disable=SC2016

# shellcheck source=/dev/null
. test/systemd/repository.sh
versions() { box sh -c 'echo "lock $(lock), paint $(paint)"'; }
# The CSV has an apostrophe before 1.0, which a spreadsheet would show as 1.
logged() { until_true says "$1" tech patches log box --format csv; }

rm "$work/root/etc/apt/sources.list"
offer lab lock 1.0
offer lab paint 1.0
founded
joined
tech_at_boot

refused "packages are installed" 0 'Setting up lock' tech software install box --yes -- lock paint
same "and their programs run" "$(versions)" "lock 1.0, paint 1.0"

offer lab-security lock 1.1 'touch /run/reboot-required'
offer lab paint 2.0
boot=$(box cat /proc/sys/kernel/random/boot_id)
# The technician's node goes down with the container, so the controller keeps the job.
job=$(tech patches apply box --security --reboot auto --name security --yes 2>/dev/null)
reboots
eventually says '^state +(done|failed)' tech job show "$job"
refused "the job is done once the machine is back" 0 "\"before\": \"$boot\"" tech job show "$job" --wait --json
same "only the security update is installed" "$(versions)" "lock 1.1, paint 1.0"
logged ",done,,package,lock,'1.0,1.1,yes"
echo "ok  the log has the versions before and after"
eventually says '^paint +.*2\.0' tech patches box --by update
echo "ok  the other update still waits"

until_true pong
refused "the update is undone" 0 'Setting up lock (1.0)' tech patches undo box --yes
same "and the earlier program is back" "$(versions)$(box dpkg --audit)" "lock 1.0, paint 1.0"
logged ",done,,package,lock,1.1,'1.0,"
echo "ok  the log has that too"
