# A controller's clock jumps five years ahead, and is corrected while its node runs. That deletes no
# history and stops no schedule. Read by test/vm.sh.
# shellcheck shell=bash

# The guest becomes the controller of a second mesh.
ahead() { box warren --state /root/ahead "$@"; }
has_run_in() { box grep -qx "$2" "/root/$1"; }
has_block() { box sh -c 'ls /root/ahead/fleet/telemetry/series/tsdb/*/meta.json'; }
count_samples() { ahead query "sum(count_over_time(warren_load5[1d] @ $before))" --json | jq -er '.. | objects | .value[1] // empty'; }
ticket_years() { ahead tickets show "$ticket" --json | jq -r '[.timeline[].time[:4]] | join(" ")'; }

year=$(date +%Y)
ahead init --name ahead --node hq >/dev/null
box systemd-run -q warren --state /root/ahead up --loopback --listen 127.0.0.1:42002
until_true ahead tickets
ticket=$(ahead tickets open 'Wrong clock' --json | jq -r .id)
until_true ahead job create hq --yes --every '* * * * *' --user root -- sh -c 'date +%Y >>/root/self-timed'
ahead job create hq --yes --every '* * * * *' --parallel 1 --user root -- sh -c 'date +%Y >>/root/staged' >/dev/null
has_samples() { before=$(box date +%s) && count_samples; }
until_true has_samples
until_true has_run_in self-timed "$year"
samples=$(count_samples)

box date -s '5 years' >/dev/null
until_true has_run_in self-timed $((year + 5))
until_true has_run_in staged $((year + 5))
ahead tickets answer "$ticket" 'From the future' >/dev/null
until_true has_block
box date -s '5 hours' >/dev/null
has_two_blocks() { (($(has_block | wc -l) > 1)); }
until_true has_two_blocks

box date -s "@$(date +%s)" >/dev/null
box rm /root/self-timed /root/staged
for kind in self-timed staged; do
	until_true has_run_in $kind "$year"
	echo "ok  the $kind job goes on"
done
until_true box sh -c 'ls /root/ahead/fleet/telemetry/series/future/*/meta.json'
becomes "the history is kept, and the samples from the future are set aside" "$samples" count_samples
ahead tickets close "$ticket" >/dev/null
same "a ticket keeps its order, and shows the real time" "$(ticket_years)" "$year $((year + 5)) $year"
ahead down >/dev/null
becomes "the device is back in its own mesh" online box_state
