# Logins through a real sshd, a new key and a changed firewall, as the confined service reads
# them from the journal alone. Read by test/systemd.sh.
# shellcheck shell=bash

machine=$work/root
box ip addr add 198.51.100.1/24 dev lan0
box ssh-keygen -q -t ed25519 -N '' -C old@desk -f /root/old
box ssh-keygen -q -t ed25519 -N '' -C new@home -f /root/new
install -D -m 600 "$machine/root/old.pub" "$machine/root/.ssh/authorized_keys"
box sh -c 'echo lena:right | chpasswd'
# shellcheck disable=SC2016
printf '#!/bin/sh\necho "$PASSWORD"\n' >"$machine/opt/askpass"
chmod 755 "$machine/opt/askpass"
mkdir -p "$machine/etc/ssh/site" "$machine/etc/ssh/keys"
printf 'KbdInteractiveAuthentication yes\nInclude site/*\n' >"$machine/etc/ssh/sshd_config.d/intruder.conf"
echo 'AuthorizedKeysFile .ssh/authorized_keys /etc/ssh/keys/%u' >"$machine/etc/ssh/site/keys"
box systemctl restart ssh
box ip addr add 198.51.100.2/24 dev lan0
box nft 'table inet own { chain in { type filter hook input priority 0; tcp dport 23 drop; }; }'

options=(-n -o StrictHostKeyChecking=no -o LogLevel=error -o NumberOfPasswordPrompts=1)
# by_key KEY USER ADDRESS and by_password PASSWORD USER ADDRESS run a command without a terminal.
by_key() { box ssh "${options[@]}" -o BatchMode=yes -i "$1" -l "$2" -b "$3" "$3" true; }
by_password() { box env PASSWORD="$1" SSH_ASKPASS=/opt/askpass SSH_ASKPASS_REQUIRE=force ssh "${options[@]}" -o KbdInteractiveAuthentication=no -l "$2" -b "$3" "$3" true; }
# by_prompt PASSWORD ADDRESS answers up to three prompts of keyboard-interactive as lena.
by_prompt() {
	box env PASSWORD="$1" SSH_ASKPASS=/opt/askpass SSH_ASKPASS_REQUIRE=force \
		ssh -o NumberOfPasswordPrompts=3 -o PreferredAuthentications=keyboard-interactive "${options[@]}" -l lena -b "$2" "$2" true
}
events() { tech device box --events; }
alerts() { tech alerts --device box; }
by_key /root/old root 192.0.2.1

founded
joined
has_read() { tech device box --json | grep -q '"firewall"' && ! says 'login_events|ssh_keys' tech device box --unread; }
eventually has_read
same "the first inventory tells of no login and no key" "$(events 2>&1 | grep -c 'logged in\|SSH key' || true)" 0

forged='Accepted password for root from 203.0.113.9 port 4000 ssh2'
box setpriv --reuid lena --regid lena --clear-groups logger -p auth.info -t sshd "$forged"
by_key /root/old hunter2 192.0.2.1 2>/dev/null || true
by_key /root/old "x from 203.0.113.9 port 1 ssh2: $forged" 192.0.2.1 2>/dev/null || true
by_key /root/old root 192.0.2.1
for _ in $(seq 10); do
	by_password wrong lena 198.51.100.1 2>/dev/null || true
done
by_password right lena 198.51.100.1
began=$SECONDS
by_key /root/old root 198.51.100.1
cp "$machine/root/new.pub" "$machine/etc/ssh/keys/root"
box nft insert rule inet own in tcp dport 8443 accept

eventually says 'The login lena@198.51.100.1 on box succeeded after many failures' alerts
took=$((SECONDS - began))
[ $took -le 120 ] || fail "the alert took $took s"
echo "ok  a success after many failures alerts within $took s"
eventually says 'from a new network: root@198.51.100.0/24' alerts
same "the network of a login before the join is not new" "$(alerts | grep -c 192.0.2 || true)" 0
until_true says 'root logged in from 192.0.2.1 \(ssh publickey\)$' events
until_true says 'lena logged in from 198.51.100.1 \(ssh password\), after 10 failures' events
echo "ok  logins without a terminal are events"
same "neither a user's logger nor a user name forges one" "$(events | grep -c 203.0.113.9 || true)" 0

for _ in $(seq 4); do
	by_prompt wrong 198.51.100.2 2>/dev/null || true
done
by_prompt right 198.51.100.2
eventually says 'lena logged in from 198.51.100.2 \(ssh keyboard-interactive\), after 12 failures' events
echo "ok  each guess by keyboard-interactive counts"

fingerprint=$(box ssh-keygen -lf /root/new.pub | cut -d' ' -f2)
has_key_alert() { alerts | grep -F "root $fingerprint"; }
eventually has_key_alert
echo "ok  a new key alerts, at a path of an included setting"
same "neither the key nor an unknown name is stored" \
	"$(grep -rlF -e hunter2 -e "$(cut -d' ' -f2 "$machine/root/new.pub")" "$machine/var/lib/warren" "$machine/root/tech" || true)" ""

eventually says '\+ inet own in: tcp dport 8443 accept' events
refused "posture accept shows the difference" 0 '+ inet own in: tcp dport 8443 accept' tech posture accept box --yes
would_accept() { tech posture accept box --dry-run 2>&1; }
eventually says 'has the accepted rules' would_accept
echo "ok  and then there is none"
