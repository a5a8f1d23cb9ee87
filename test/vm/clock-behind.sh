# A device with an empty battery can be entered, and its clock set from afar. A refusal that a clock
# causes names it. Read by test/vm.sh.
# shellcheck shell=bash

on_box() { tech shell box --user root -- "$@" </dev/null; }
mentions_clock() { { "$@" 2>&1 || true; } | grep clock; }

box date -s 2009-06-01 >/dev/null
until_true mentions_clock box warren status
becomes "a shell opens in 2009" 2009 on_box date +%Y
box systemctl restart warren
becomes "and after a start in 2009" 2009 on_box date +%Y
until_true tech run box --user root -- date -s "@$(date +%s)"
same "a job sets the clock" "$(box date +%Y)" "$(date +%Y)"

box date -s '5 years' >/dev/null
until_true mentions_clock on_box true
until_true mentions_clock tech run box --user root -- true
echo "ok  five years ahead, shell and run name the clock"
box date -s "@$(date +%s)" >/dev/null
corrected=$SECONDS
until_true on_box true
echo "ok  a shell opens $((SECONDS - corrected)) s after the correction"
