# Jobs that fill the file system of the node's state folder. Read by test/systemd.sh.
# shellcheck shell=bash

box mkdir /var/lib/warren
box mount -t tmpfs -o size=32m,mode=711 small /var/lib/warren
founded
joined
until_true tech run box --user root -- true

cat >"$work/root/root/fill.sh" <<'SCRIPT'
cat /dev/zero >/var/lib/warren/filler
seq 20000
echo "the last line"
exit 7
SCRIPT
free() { box df --output=avail /var/lib/warren | tail -n 1 | xargs; }
# full SENTENCE wants no room but the one page that the script's own file has left, and
# then takes that too, so that the next job meets a disk without a free byte.
full() {
	[ "$(free)" -le 4 ] || fail "$1: $(free) KiB are free"
	box sh -c 'cat /dev/zero >>/var/lib/warren/filler' 2>/dev/null || true
	same "$1" "$(free)" 0
}
# stored NAME ARGUMENT... has the controller hand a job over, and waits for its result.
stored() {
	tech job create box --user root --name "$@" >/dev/null 2>&1
	eventually says '^state +(done|failed)' tech job show "$1"
}
node=$(box systemctl show -P MainPID warren)

refused "a script fills the disk, and its exit code arrives" 7 'No space left on device' tech run box --user root --script /root/fill.sh
same "with all of its output" "$(grep -c '^[0-9]*$' "$work/last") $(grep -c 'the last line' "$work/last")" "20000 1"
full "the disk is full"
same "a command cleans up" "$(tech run box --user root -- rm -v /var/lib/warren/filler)" "removed '/var/lib/warren/filler'"

stored fill --script /root/fill.sh
refused "a stored job fills it, and the controller has its exit code" 0 '"exit": 7' tech job show fill --json
refused "and its output" 0 'the last line' tech job logs fill
full "the disk is full again"
stored tidy -- rm /var/lib/warren/filler
refused "a stored job cleans up" 0 '^state  *done' tech job show tidy
[ "$(free)" -gt 0 ] || fail "the disk is still full"
same "the node has lived through it" "$(box systemctl show -P MainPID warren)" "$node"
