# Names through a real systemd-resolved and through /etc/hosts, on a gateway that
# runs under the unit. Read by test/systemd.sh.
# shellcheck shell=bash

install -m 755 bin/warren "$work/root/usr/local/bin/warren"
printer=printer.paris.lab.internal
address() { box getent ahostsv4 "$1" | awk 'NR == 1 { print $1 }'; }
resolves() { [ "$(address "$1")" = "$2" ]; }
resolver() { box warren names --json | grep "\"resolver\": \"$1\""; }
files() { box sh -c 'readlink /etc/resolv.conf; stat -c %a /etc/hosts; cat /etc/resolv.conf /etc/hosts' | sha256sum; }
blocks() { box grep -c 'BEGIN warren' /etc/hosts || true; }
restart_with() { echo "$1" >"$work/root/var/lib/warren/warren.yaml" && box systemctl restart warren; }
crash() { box systemctl kill --kill-whom=main -s KILL "$1" && until_true box systemctl is-failed "$1"; }

# The branch: a printer that says hello, and the DNS server for everything else.
box ip netns add lan
box ip link add branch0 up type veth peer name eth0 netns lan
box ip addr add 192.168.1.1/24 dev branch0
box ip -n lan addr add 192.168.1.20/24 dev eth0
box ip -n lan link set eth0 up
box systemd-run -q ip netns exec lan systemd-socket-activate -l 0.0.0.0:9100 --accept --inetd echo hello
box systemd-run -q ip netns exec lan dnsmasq -d --no-resolv --local=/#/ --host-record=www.example.org,192.0.2.80 --log-queries --log-facility=/run/queries
box ln -sf ../run/systemd/resolve/stub-resolv.conf /etc/resolv.conf
box systemctl start systemd-resolved
box resolvectl dns branch0 192.168.1.20
printf '127.0.0.1 localhost\r\n192.0.2.7 no-line-end' >"$work/root/etc/hosts"
until_true resolves www.example.org 192.0.2.80
before=$(files)
# A DNS server of the machine's own takes port 53 on every address that appears.
box systemd-run -q dnsmasq -d --no-resolv --bind-dynamic

founded
box warren join "$(tech invite --no-approval 2>/dev/null)" --name box --yes >/dev/null 2>&1
box mkdir /etc/systemd/system/warren.service.d
printf '[Service]\nRestart=no\n' >"$work/root/etc/systemd/system/warren.service.d/stay-down.conf"
box warren install --now >/dev/null 2>&1
until_true resolver resolved
own=$(box ip -4 -br address show warren0 | awk -F '[ /]+' '{ print $3 }')
same "a device's name, in any case" "$(address BOX.lab.internal.)" "$own"
refused "its IPv6 address" 0 'IN AAAA fd' box resolvectl query -t AAAA tech.lab.internal
refused "beside a dnsmasq on port 53" 0 dnsmasq box ss -lunp src "$own:53"
refused "the link is no default route" 0 ': no$' box resolvectl default-route warren0
refused "an unknown name" 1 'not found' box resolvectl query nosuch.lab.internal
same "other names resolve as before" "$(address www.example.org)" 192.0.2.80

until_true tech device set box --gateway --site paris --yes
until_true tech gateway routes add 192.168.1.0/24 --site paris --yes
until_true tech gateway adopt printer 192.168.1.20 --site paris --yes
echo '{"grants": [{"src": ["role:admin"], "dst": ["*", "paris-lan"], "verbs": ["forward"], "ip": ["*"]}]}' >"$work/root/opt/policy"
until_true tech policy apply /opt/policy --yes
until_true resolves $printer 198.18.0.20
refused "a host's name, and back" 0 $printer box getent hosts 198.18.0.20
same "the other DNS server heard of neither" "$(box grep -c -e internal -e 198.in-addr /run/queries || true)" 0
same "no file was changed" "$(files)" "$before"

greeted() { box timeout 5 bash -c "head -n 1 </dev/tcp/$1/$2" | grep hello; }
box systemd-run -q /opt/tech --state /root/tech forward tech 9101:$printer:9100
until_true greeted 127.0.0.1 9101
echo "ok  a member in userspace reaches the host by name, through the confined gateway"
until_true greeted $printer 9100
echo "ok  so does the gateway itself"

box systemctl stop systemd-resolved
until_true resolver hosts
same "while resolved is stopped, /etc/hosts stands in" "$(address $printer)" 198.18.0.20
box rm "/run/systemd/resolve/netif/$(box cat /sys/class/net/warren0/ifindex)" # what it remembers of the link
box systemctl start systemd-resolved
until_true resolver resolved
same "resolved is set up again" "$(address $printer) $(blocks)" "198.18.0.20 0"

crash warren
until_true resolves $printer ""
same "after SIGKILL the host resolves as before" "$(address www.example.org) $(files)" "192.0.2.80 $before"

restart_with 'names: hosts'
until_true resolver hosts
same "the confined service writes /etc/hosts" "$(address $printer) $(blocks)" "198.18.0.20 1"
crash warren
same "after SIGKILL the unit cleans it" "$(files)" "$before"

box mount --bind -o ro /etc/hosts /etc/hosts
restart_with 'names: hosts'
until_true resolver failed
refused "a read-only file is a problem" 0 names-unresolved box warren status --json
box umount /etc/hosts
box systemctl stop warren

# Without the unit, in a network namespace that resolved does not see.
killed_elsewhere() {
	box systemd-run -q --unit "$1" nsenter --net=/run/netns/lan warren up --names auto
	until_true resolver hosts
	crash "$1"
	same "a killed node leaves its block" "$(blocks)" 1
}
killed_elsewhere first
restart_with 'tun: userspace'
same "the next start cleans it, in userspace too" "$(files)" "$before"
box systemctl stop warren
box rm /var/lib/warren/warren.yaml
for verb in uninstall leave; do
	killed_elsewhere "before-$verb"
	box warren $verb --yes 2>&1 | sed 's/^/    /'
	same "so does $verb" "$(files)" "$before"
done
