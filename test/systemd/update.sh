# warren update, from the deb of dist/ to later versions that are made of it. Read by
# test/systemd.sh.
# shellcheck shell=bash disable=SC2016

cp "$(ls dist/*_"$(dpkg --print-architecture)".deb)" "$work/root/opt/first.deb"
# release VERSION PROGRAM makes /opt/VERSION.deb.
release() {
	local tree=$work/root/opt/tree
	[ -d "$tree" ] || dpkg-deb --raw-extract "$work/root/opt/first.deb" "$tree"
	install -m 755 "$2" "$tree/usr/bin/warren"
	sed -i "s/^Version: .*/Version: $1-1/" "$tree/DEBIAN/control"
	sed -i "s/^Description=.*/Description=warren $1/" "$tree/usr/lib/systemd/system/warren.service"
	(cd "$tree" && find usr -type f -exec md5sum {} + >DEBIAN/md5sums)
	dpkg-deb -Zgzip -z1 --build "$tree" "$work/root/opt/$1.deb" >/dev/null
}
# broken VERSION COMMAND is a release whose node does that.
broken() {
	printf '#!/bin/sh\ncase "$*" in *--format) echo 1000 ;; version*) echo '\''{"version": "v%s"}'\'' ;; *" up "*) %s ;; esac\n' "$1" "$2" >"$work/program"
	release "$1" "$work/program"
}
go build -ldflags "-s -w -X main.version=v90.0.0" -o "$work/program" ./cmd/warren
release 90.0.0 "$work/program"
broken 91.0.0 'echo "panic: out of luck" >&2; exit 1'
broken 92.0.0 'exec sleep 9200'

# The controller is a service too, so that it is back after the power failure.
install -m 755 bin/warren "$work/root/opt/tech"
tech init --name lab --node tech >/dev/null 2>&1
cat >"$work/root/etc/systemd/system/tech.service" <<'UNIT'
[Service]
ExecStartPre=-sh -c "ip link add lan0 type veth peer name lan1 && ip addr add 192.0.2.1/24 dev lan0 && ip link set lan0 up && ip link set lan1 up"
ExecStart=/opt/tech --state /root/tech up --tun userspace --listen :42000
[Install]
WantedBy=multi-user.target
UNIT
box systemctl enable -q --now tech
until_true leads
box dpkg -i /opt/first.deb >/dev/null
box warren join "$(tech invite --no-approval 2>/dev/null)" --name box --yes >/dev/null 2>&1
box systemctl start warren
until_true ready
until_true pong

# update ARGUMENT... waits for the job, and shows it with its output on box. A node that has just
# started can answer pings while it is still listed as offline, so the jobs wait for it.
update() { outcome "$(tech update --yes --when-online "$@" 2>"$work/said" || cat "$work/said" >&2)"; }
outcome() {
	local code=0
	box timeout 400 /opt/tech --state /root/tech job show "$1" --wait || code=$?
	tech job logs "$1" box 2>&1 || true
	return $code
}
pid() { box systemctl show -P MainPID warren; }
runs() { box "/proc/$(pid)/exe" version | cut -d' ' -f2; }
left() { box sh -c 'find /usr/bin /usr/local/bin /usr/lib/systemd/system /etc/systemd/system -name ".warren*" -o -name "warren-update*"'; }
# whole NAME is a machine on which program, unit and dpkg agree on 90.0.0.
whole() {
	until_true pong
	same "$1" "$(runs) $(box dpkg-query -W -f '${Version}' warren) $(box systemctl show -P Description warren)" "v90.0.0 90.0.0-1 warren 90.0.0"
	same "... and leaves nothing behind" "$(box dpkg --audit)$(box dpkg --verify warren)$(left)" ""
}

refused "a node that is no service refuses" 1 'does not run as the systemd service' update tech -- /opt/90.0.0.deb
box systemctl stop warren
job=$(tech update box --yes --when-online -- /opt/90.0.0.deb 2>/dev/null)
echo forged | dd of="$(echo "$work"/root/root/tech/fleet/updates/*)" conv=notrunc status=none
box systemctl start warren
refused "a package with another hash is not installed" 1 'nothing was changed.*SHA-256' outcome "$job"

refused "an update" 0 'warren was updated to 90.0.0' update box -- /opt/90.0.0.deb
whole "... is recorded by dpkg"
refused "the same again" 0 'already at 90.0.0' update box -- /opt/90.0.0.deb
refused "a downgrade is refused" 1 'which is newer' update box -- /opt/first.deb
same "the node was restarted once in all" "$(box journalctl -o cat -u warren | grep -c '^Starting.*warren 90')$(box systemctl is-active warren-try-restart || true)" 1inactive

refused "a version that crashes is rolled back" 1 'rolled back to v90.0.0: warren 91.0.0 crashed' update true --pause 0s -- /opt/91.0.0.deb
cp "$work/last" "$work/shown"
sed 's/^/    /' "$work/shown"
refused "... with its last words" 0 'panic: out of luck' cat "$work/shown"
refused "... and stops the roll-out" 0 '^tech  *skipped' cat "$work/shown"
whole "... on the old version"

job=$(tech update box --yes --when-online -- /opt/92.0.0.deb 2>/dev/null)
# If the new version never starts, the job says why.
hanging_version_runs() {
	tech job show "$job"
	box pgrep -f '^sleep 9200'
}
until_true hanging_version_runs
kill -KILL "$first"
wait "$container" || true
boot_container
until_true booted
until_true leads
refused "a version that hangs is rolled back after a power failure" 1 'rolled back to v90.0.0.*machine restarted' outcome "$job"
whole "... to the old version"

box sh -ec 'mount --bind /var /var; mount -o remount,bind,noexec /var; systemctl restart warren'
until_true pong
refused "a downgrade with a noexec /var" 0 'warren was updated' update box --downgrade -- /opt/first.deb
refused "... and an update" 0 'warren was updated to 90.0.0' update box -- /opt/90.0.0.deb
whole "... which dpkg records"
box mount -o remount,bind,exec /var

box mkdir -p /var/lib/warren-patches
box cp /usr/bin/warren /usr/local/bin/warren
box dpkg --purge warren >/dev/null
same "purging removes what jobs have kept" "$(box find /var/lib -maxdepth 1 -name 'warren-*')" ""

box warren install --now >/dev/null 2>&1
until_true pong
refused "a downgrade that is meant, without a package manager" 0 'warren was updated' update box --downgrade -- /opt/first.deb
[ "$(runs)" != v90.0.0 ] || fail "the node still runs v90.0.0"
box mkdir -p /var/lib/warren-patches
box warren uninstall --yes 2>/dev/null
same "uninstalling removes them too" "$(box find /var/lib -maxdepth 1 -name 'warren-*')$(left)" ""

# The only controller of a mesh updates itself, from an rpm. Debian's rpm has to be told
# where Fedora's database is, and that the shell is there.
box warren leave --yes >/dev/null 2>&1
box rm /usr/local/bin/warren
cp "$(ls dist/*."$(uname -m)".rpm)" "$work/root/opt/first.rpm"
printf '#!/bin/sh\ncase $1 in --upgrade) set -- "$@" --force-debian --nodeps ;; esac\nexec /usr/bin/rpm --dbpath /var/lib/rpm "$@"\n' >"$work/program"
install -m 755 "$work/program" "$work/root/usr/local/bin/rpm"
box rpm --upgrade /opt/first.rpm >/dev/null
box sh -c 'dpkg-deb --fsys-tarfile /opt/90.0.0.deb | tar -x -C / ./usr/bin/warren'
box warren init --name own --node box >/dev/null 2>&1
box systemctl start warren
own_leader() { box warren status --json | grep -q '"leader": "box"'; }
until_true own_leader
job=$(box warren update box --yes --downgrade -- /opt/first.deb /opt/first.rpm 2>/dev/null)
refused "a controller updates itself" 0 'warren was updated' box timeout 400 warren job show "$job" --wait
same "... and rpm agrees with what is installed" "$(box rpm --verify --nodeps warren | grep -v /usr/share/ || true)$(left)" ""
[ "$(runs)" != v90.0.0 ] || fail "the controller still runs v90.0.0"

# A fake of a version before the previous release.
box rpm --erase --nodeps --noscripts warren
box systemctl stop warren
box dpkg -i /opt/first.deb >/dev/null
box systemctl start warren
until_true own_leader
printf '#!/bin/sh\ncase "$*" in *--format) echo 13 ;; *) echo '\''{"version": "v89.0.0"}'\'' ;; esac\n' >"$work/program"
release 89.0.0 "$work/program"
before=$(pid)
job=$(box warren update box --yes --downgrade -- /opt/89.0.0.deb 2>/dev/null)
refused "a downgrade that cannot work is refused" 1 'cannot read this mesh' box timeout 400 warren job show "$job" --wait
same "... before anything is stopped" "$(pid)" "$before"
