# Jobs that wait for a time or an alert, side by side: the default rule CheckFailing
# takes two minutes. Read by test/systemd.sh.
# shellcheck shell=bash

founded
joined

# create NAME FLAG... makes a job that notes the time of each run in /root/NAME.
create() { tech job create box --name "$@" --user root --yes -- sh -c "date +%s >>/root/$1" >"$work/last" 2>&1 || fail "$(cat "$work/last")"; }
runs() { if [ -e "$work/root/root/$1" ]; then wc -l <"$work/root/root/$1"; else echo 0; fi; }
has_run() { [ "$(runs "$1")" -ge "$2" ]; }
# clock SECONDS is the time of day that long after the chosen minute, in a zone that is
# not the machine's.
zone=Asia/Kolkata
minute=$((($(date +%s) / 60 + 2) * 60))
clock() { TZ=IST-5:30 date -d "@$((minute + $1))" +%H:%M; }
# waited NAME is a job that runs once, and not before the chosen minute.
waited() {
	eventually says '^state +done$' tech job show "$1"
	[ "$(cat "$work/root/root/$1")" -ge "$minute" ] || fail "$1 ran at $(cat "$work/root/root/$1"), before $minute"
}

create at --zone $zone --at "$(clock 0)"
create opens --zone $zone --window "$(clock 0)-$(clock 3600)"
create closed --zone $zone --window "$(clock 21600)-$(clock 25200)"
create every --every '* * * * *'
create every-closed --every '* * * * *' --zone $zone --window "$(clock 21600)-$(clock 25200)"
# Its limit would allow more than the one run.
create mend --on-alert CheckFailing --limit 10/1h
tech job create box --name backup --check 10s --user root -- \
	sh -c 'echo >>/root/backup; [ -e /root/backed-up ] || { echo "36 hours old"; exit 2; }' >/dev/null 2>&1
series() { eventually says "\"$2\"" tech query "$1{check=\"backup\",device=\"box\"} == $2" --json; }

series warren_check_status 2
series warren_check_value 36
echo "ok  a check's exit code and first number become series"

waited at
echo "ok  a job waits for its time"
waited opens
echo "ok  and one for its window"
eventually has_run every 2
echo "ok  a job recurs"

eventually says 'CheckFailing.*firing|firing.*CheckFailing' tech alerts --device box
echo "ok  the failing check raises CheckFailing"
eventually says ' mend .* done$' tech alerts --device box
echo "ok  which starts its remediation"
eventually has_run backup $(($(runs backup) + 2))
box touch /root/backed-up
series warren_check_status 0
eventually says 'CheckFailing.*resolved|resolved.*CheckFailing' tech alerts --device box
echo "ok  the alert ends when the check passes"
same "the remediation has run once" "$(runs mend)" 1

same "jobs for one time have run once" "$(runs at) $(runs opens)" "1 1"
same "nothing has run in a closed window" "$(runs closed) $(runs every-closed)" "0 0"
until_true says '^box +scheduled' tech job show closed
echo "ok  the machine has that job, and waits"
