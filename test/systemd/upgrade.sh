# The previous release's packages, upgraded from within a terminal of the node that
# they run. Read by test/systemd.sh.
# shellcheck shell=bash

previous=069cf475
if ! git cat-file -e "$previous^{commit}" 2>/dev/null; then
	skip_scenario "this clone does not reach back to commit $previous, whose packages are upgraded; try: git fetch --unshallow"
	return
fi
# They are made once, without pages and codecs: they have no part in this.
old=$PWD/bin/lab/$previous
if [ ! -e "$old/done" ]; then
	echo "systemd: making the packages of $previous in bin/lab (once)"
	rm -rf "$old"
	mkdir -p "$old/source"
	git archive "$previous" | tar -x -C "$old/source"
	released=$(go run ./scripts/released)
	(
		cd "$old/source"
		rm web/app/package-lock.json
		for arch in amd64 arm64; do # dist makes both, and only this machine's is installed
			install -D "$released" "bin/dist/$arch/warren"
			for program in telemetry poller; do # dist reads only their lists of modules
				install -D "$OLDPWD/bin/$program/$arch" "bin/$program/$arch"
			done
		done
		go run ./scripts/dist -version "$previous" -epoch "$(git -C "$OLDPWD" log -1 --format=%ct "$previous")" -nfpm "$OLDPWD/.bin/nfpm"
		mv dist/*"_$(dpkg --print-architecture).deb" ../warren.deb
		mv dist/*"$(uname -m).rpm" ../warren.rpm
	) >"$old.log" 2>&1 || { tail -n 20 "$old.log" >&2; fail "the packages of $previous could not be made"; }
	rm -rf "$old/source"
	touch "$old/done"
fi
mkdir "$work/root/opt/old" "$work/root/opt/new"
cp "$old"/warren.{deb,rpm} "$work/root/opt/old/"
cp "$(ls dist/*_"$(dpkg --print-architecture)".deb)" "$work/root/opt/new/warren.deb"
cp "$(ls dist/*."$(uname -m)".rpm)" "$work/root/opt/new/warren.rpm"

runs() { box sh -c 'readlink /proc/$(systemctl show -P MainPID warren)/exe; warren version'; }
# settled is a node of the installed program, which no longer waits to restart.
settled() { [ "$(box systemctl show -P MainPID warren)" != "$before" ] && ! box systemctl -q is-active warren-try-restart && ready && pong; }
# whole is a machine on which every package is as it should be.
whole() { same "$1" "$(box dpkg --audit)$(box systemctl is-system-running)" running; }
# back installs the older package again, from outside.
back() {
	before=$(box systemctl show -P MainPID warren)
	box dpkg -i /opt/old/warren.deb >/dev/null 2>&1
	until_true settled
	before=$(box systemctl show -P MainPID warren)
}

box dpkg -i /opt/old/warren.deb >/dev/null
founded
box warren join "$(tech invite 2>/dev/null)" --name box --yes --no-wait >/dev/null 2>&1
box systemctl start warren
tech approve box --yes >/dev/null 2>&1
until_true ready
until_true pong
runs | sed 's/^/    /'
tech shell box --user lena -- tmux new -d -s work 'exec sleep 1001'

before=$(box systemctl show -P MainPID warren)
refused "dpkg finishes in a terminal of the old node" 0 'the node restarts in a moment' tech shell box --user root -- dpkg -i /opt/new/warren.deb
whole "... and leaves nothing half done"
until_true settled
same "what was left running there lives on" "$(box pgrep -fc '^sleep 1001')" 1

back
box dpkg --unpack /opt/new/warren.deb >/dev/null 2>&1
refused "dpkg --configure -a finishes there" 0 'Setting up warren' tech shell box --user root -- dpkg --configure -a
whole "... and leaves nothing half done"
until_true settled

# From a repository, on a terminal, and with needrestart, which Ubuntu has
# restart services by itself.
back
box sh -c 'cd /opt/new && {
	dpkg-deb -f warren.deb
	echo "Filename: ./warren.deb"
	echo "Size: $(stat -c %s warren.deb)"
	echo "SHA256: $(sha256sum warren.deb | cut -d" " -f1)"
} >Packages && echo "deb [trusted=yes] file:/opt/new ./" >/etc/apt/sources.list && apt-get -q update' >"$work/last" 2>&1 || { cat "$work/last" >&2; fail "no repository"; }
refused "apt upgrade finishes there, on a terminal" 0 'Setting up warren' tech shell box --user root -t -- sh -c 'DEBIAN_FRONTEND=noninteractive NEEDRESTART_MODE=a apt-get -y upgrade && sleep 2 && dpkg --audit'
whole "... and leaves nothing half done"
until_true settled

# The version that runs now, likewise.
before=$(box systemctl show -P MainPID warren)
refused "dpkg finishes in a terminal of the new node" 0 'Setting up warren' tech shell box --user root -- dpkg -i /opt/new/warren.deb
whole "... and leaves nothing half done"
until_true settled
refused "removing finishes there" 0 'stay in /var/lib/warren' tech shell box --user root -- dpkg -r warren
whole "... and leaves nothing half done"
gone() { [ "$(state)" = inactive ] && ! box systemctl -q is-active warren-stop; }
until_true gone
refused "nothing of the service is left" 4 'could not be found' box systemctl status warren

# rpm, from the older version on.
by_rpm() { box rpm --force-debian --nodeps "$@"; }
by_rpm -i /opt/old/warren.rpm >/dev/null
until_true ready
until_true pong
tech shell box --user lena -- tmux new -d -s more 'exec sleep 1002'
before=$(box systemctl show -P MainPID warren)
refused "rpm finishes in a terminal of the old node" 0 'the node restarts in a moment' tech shell box --user root -- rpm --force-debian --nodeps -U /opt/new/warren.rpm
same "... and knows one version" "$(box rpm --force-debian -q warren | grep -c .)" 1
until_true settled
same "what was left running there lives on" "$(box pgrep -fc '^sleep 1002')" 1
