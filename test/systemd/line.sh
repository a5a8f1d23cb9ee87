# The install line of warren invite, on a Debian with wget and without warren. Its controller has no
# public address. Read by test/systemd.sh.
# shellcheck shell=bash

founded
mkdir "$work/root/opt/packages"
cp dist/warren* dist-device/warren* "$work/root/opt/packages"
box sh -c '/opt/tech --state /root/tech update --publish -- /opt/packages/*'
line="$(tech invite --no-approval --tag server 2>&1 | grep '^sh -c') --name box"

deb=$(ls dist-device/*_"$(dpkg --print-architecture)".deb)
stored=$work/root/root/tech/fleet/updates/$(sha256sum <"$deb" | head -c 64)
# The byte is in the time of the archive's first member, so dpkg would take the file.
printf 2 | dd of="$stored" bs=1 seek=24 conv=notrunc status=none
refused "an altered download" 1 'nothing was installed' box bash -c "$line"
head -c 1000000 "$deb" >"$stored"
refused "a cut download" 1 'nothing was installed' box bash -c "$line"
box test ! -e /usr/bin/warren
cp "$deb" "$stored"

began=$(date +%s%3N)
box bash -c "$line" >"$work/last" 2>&1 || fail "the line: $(cat "$work/last")"
until_true says box tech devices 'device.os.name == "debian"'
until_true says box tech query 'warren_memory_total_bytes'
echo "ok  its inventory and its readings are there $(($(date +%s%3N) - began)) ms after the line began"
same "it starts at boot" "$(state is-enabled)" enabled
refused "the same line again" 0 'in mesh lab already' box bash -c "$line"

eventually says '^inventory +passed' tech doctor --on box # the slow sections come later
refused "the self-test" 0 '5 passed, 0 failed, 1 not tried' tech doctor --on box
grep -q 'screenshot  not tried  the machine has no display' "$work/last" || fail "the report: $(cat "$work/last")"
