# The small deb of dist-device/ as a service: it updates to a later small one, and as a gateway it
# fetches the poller program. Read by test/systemd.sh.
# shellcheck shell=bash disable=SC2016

arch=$(dpkg --print-architecture)
cp dist/*_"$arch".deb "$work/root/opt/full.deb"
cp dist-device/*_"$arch".deb "$work/root/opt/small.deb"
make "small-$arch" VERSION=v90.0.0
tree=$work/root/opt/tree
dpkg-deb --raw-extract "$work/root/opt/small.deb" "$tree"
mv "bin/dist/device/$arch/warren" "$tree/usr/bin/warren"
sed -i 's/^Version: .*/Version: 90.0.0-1~device/' "$tree/DEBIAN/control"
(cd "$tree" && find usr -type f -exec md5sum {} + >DEBIAN/md5sums)
dpkg-deb -Zzstd -z1 --build "$tree" "$work/root/opt/later.deb" >/dev/null

founded
box dpkg -i /opt/small.deb >/dev/null
box warren join "$(tech invite --no-approval --site Bern 2>/dev/null)" --name box --yes >/dev/null 2>&1
box systemctl start warren
until_true pong

update_box() { box timeout 400 /opt/tech --state /root/tech job show "$(tech update box --yes "$@" 2>/dev/null)" --wait; }
running_version() { box "/proc/$(box systemctl show -P MainPID warren)/exe" version; }

refused "an update from a small package" 0 done update_box -- /opt/later.deb
refused "... runs the small program" 0 'v90.0.0.*small package' running_version
same "... and is recorded by dpkg" "$(box dpkg-query -W -f '${Version}' warren)$(box dpkg --verify warren)" 90.0.0-1~device

until_true pong
tech device set box --gateway --yes >/dev/null 2>&1
tech sources add tcp controller 192.0.2.1:42000 --site Bern --every 1s >/dev/null 2>&1
until_true says '^controller .* online +box' tech sources
echo "ok  as a gateway it fetches the poller program, and runs it under the unit"

refused "a gateway takes no small package" 1 'needs the full package' update_box --downgrade -- /opt/small.deb
refused "... but the full one beside it" 0 done update_box --downgrade -- /opt/small.deb /opt/full.deb
same "... which it then runs" "$(running_version | grep -c 'small package' || true)" 0
