# firewalld at its defaults needs no rule for warren's own work. Read by test/vm.sh.
# shellcheck shell=bash

box systemctl start firewalld
until_true box firewall-cmd --state
rules=$(box nft list table inet firewalld)
# Connections from before would pass as established.
box systemctl restart warren
until_true box ip link show warren0

becomes "a shell" box tech shell box -- hostname
same "a job" "$(tech run box --yes -- hostname 2>/dev/null)" box
head -c 1M /dev/urandom >"$work/sent"
tech cp "$work/sent" box:/tmp/copy 2>"$logs/cp.log"
tech cp box:/tmp/copy "$work/received" 2>"$logs/cp.log"
same "a copy there and back" "$(sha256sum <"$work/received")" "$(sha256sum <"$work/sent")"
same "the rules are unchanged" "$(box nft list table inet firewalld)" "$rules"

# Any other service stays subject to the firewall, even where the policy grants its port.
cat >"$work/policy" <<'POLICY'
{"grants": [
	{"src": ["role:admin"], "dst": ["*"], "verbs": ["*"], "users": ["*", "root"]},
	{"src": ["role:admin"], "dst": ["box"], "ip": ["tcp:8080"]}
]}
POLICY
tech policy apply "$work/policy" --yes >/dev/null 2>&1
box systemd-run -q --unit greeter systemd-socket-activate --listen 8080 --accept --inetd echo hello

address=$(tech peers --json | jq -r '.[] | select(.name == "box") | .addresses[1]')
read_greeting() { timeout 10 bash -c "cat </dev/tcp/$address/8080" 2>/dev/null; }
firewall_advice() { { box warren doctor || true; } | grep -o 'firewall-cmd .*' | sed 's/sudo //g'; }

same "a granted port is blocked" "$(read_greeting)" ""
until_true firewall_advice
box sh -ec "$(firewall_advice)" >"$logs/advice.log"
becomes "the command that doctor prints opens it" hello read_greeting
becomes "and doctor is content" "" firewall_advice

box systemctl stop greeter firewalld
