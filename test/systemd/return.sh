# What ends the node, but somebody who means to, brings it back; and what people
# have left running from its terminals lives on. Read by test/systemd.sh.
# shellcheck shell=bash

install -m 755 bin/warren "$work/root/usr/local/bin/warren"
box mount -t tmpfs tech /root # tech's disk stays writable
founded
box warren join "$(tech invite 2>/dev/null)" --name box --yes --no-wait >/dev/null 2>&1
box warren install --now >/dev/null 2>&1
box test -e /etc/needrestart/conf.d/warren.conf || fail "needrestart may restart the service"
tech approve box --yes >/dev/null 2>&1
until_true ready
until_true pong
main() { box systemctl show -P MainPID warren; }
again() { [ "$(main)" != "$before" ] && [ "$(main)" != 0 ] && ready && pong; }

# As people leave work running: at once, and from a terminal that is open a while.
tech shell box --user lena -- tmux new -d -s quick 'exec sleep 1001'
tech shell box --user lena -t -- sh -c 'sleep 1; tmux new -d -s slow "exec sleep 1002"; nohup sleep 1003 >/dev/null 2>&1 & sleep 1' >/dev/null
tech shell box --user root -- sh -c 'setsid sleep 1004 </dev/null >/dev/null 2>&1 &'
running() { box pgrep -fc '^sleep 100[1-4]' || true; }
same "tmux, nohup and a daemon run" "$(running)" 4
box systemctl list-units --no-legend --plain 'warren-*.scope' | sed 's/^/    /'
# A login has a scope from logind. Root's command is moved a moment after its start.
scoped() {
	local pid
	for pid in $(box pgrep -f '^sleep 100[1-4]'); do
		box grep -E '/(session|warren-shell)-.*scope' "/proc/$pid/cgroup" || return 1
	done
}
until_true scoped
echo "ok  each is in a scope of its own"
before=$(main)
box systemctl restart warren
until_true again
same "they live on when the service restarts" "$(running)" 4
before=$(main)
box kill -9 "$before"
until_true again
same "... and when the node is killed" "$(running)" 4
same "nothing else is left in the service" "$(box systemd-cgls --no-pager -u warren.service | grep -c 'sleep' || true)" 0

# A panic ends as SIGQUIT does, with all stacks and a signal.
before=$(main)
box systemctl kill --kill-who main --signal QUIT warren
until_true again
echo "ok  it is back after a panic"
before=$(main)
box systemctl kill --kill-who main --signal HUP warren
until_true again
echo "ok  it is back after a hang-up"
before=$(main)
box ip link del warren0
until_true again
until_true box ip -br address show warren0
echo "ok  it is back after its network device was deleted"

# Without IPv6, which some administrators switch off, the kernel has no tunnel
# for it. tech reaches it over IPv4.
ipv6_off() { box sysctl -qw "net.ipv6.conf.all.disable_ipv6=$1" "net.ipv6.conf.default.disable_ipv6=$1"; }
before=$(main)
ipv6_off 1
box systemctl restart warren
until_true again
refused "without IPv6 it runs in userspace, and status says why" 0 'the tunnel runs in userspace: IPv6 is switched off' box warren status
refused "... as does doctor" 0 'the tunnel runs in userspace: IPv6 is switched off' box warren doctor
same "... and terminals open" "$(tech shell box --user lena -- id -un)" lena
before=$(main)
ipv6_off 0
box systemctl restart warren
until_true again
until_true box ip -br address show warren0
echo "ok  with IPv6 it has its network device again"

# The disk turns read-only, as after a fault. The kernel takes that only where
# no file on it is open for writing.
box systemctl stop warren
box journalctl --relinquish-var
box mount -o remount,ro /
refused "the disk is read-only" 1 'Read-only file system' box touch /var/lib/warren/made
box systemctl start warren
until_true ready
until_true pong
same "on a read-only disk a terminal opens" "$(tech shell box --user root -- id -u)" 0
refused "... and status warns" 0 'read-only' box warren status
before=$(main)
same "... in which it is mended" "$(tech shell box --user root -- sh -c 'mount -o remount,rw / && touch /usr/local/bin/made && echo made')" made
box journalctl --flush
content() { ! box warren status | grep 'read-only'; }
until_true content
same "the node goes on as it is" "$(main)" "$before"
box systemctl restart warren
until_true again
echo "ok  and starts as before"

# An address that comes later than the service, as of a VPN or a slow lease.
box sh -c 'echo "listen: 192.0.2.7:41820" >/var/lib/warren/warren.yaml'
box systemctl restart warren 2>/dev/null || true
waits() { [ "$(box systemctl show -P NRestarts warren)" -gt 6 ]; }
until_true waits
echo "ok  it is tried again and again while its address is missing"
box ip addr add 192.0.2.7/24 dev lan0
until_true ready
until_true pong
echo "ok  it is there once the address is"

# What can never work stays down.
box sh -c 'echo "tun: magic" >/var/lib/warren/warren.yaml'
box systemctl restart warren 2>/dev/null || true
failed() { [ "$(state)" = failed ]; }
until_true failed
same "with options that can never work it stays down" "$(box systemctl show -P NRestarts warren)" 0
box rm /var/lib/warren/warren.yaml
box systemctl start warren
until_true ready

# A unit that an earlier version wrote is named, and written anew.
box sed -i 's/^KillMode=.*/KillMode=mixed/' /etc/systemd/system/warren.service
refused "doctor names a unit of an earlier version" 1 'try: sudo warren install --now' box warren doctor
refused "installing writes it anew" 0 'was written' box warren install --now
same "... with what it lacked" "$(box systemctl show -P KillMode warren)" process

# Uninstalled from within a terminal, nothing stays half done.
until_true ready
until_true pong
tech shell box --user root -- warren uninstall --yes >/dev/null 2>&1 || true
gone() { ! box test -e /etc/systemd/system/warren.service && ! box test -e /etc/needrestart/conf.d/warren.conf && [ "$(state)" = inactive ]; }
until_true gone
echo "ok  uninstalled from within a terminal"
same "what runs lives on" "$(running)" 4
