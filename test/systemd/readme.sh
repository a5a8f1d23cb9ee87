# The README's commands, on Debians that have the deb installed and ufw enabled. Only hq opens ports.
# A test in scripts/shape compares the lines that begin with "readme" or "not_run" with the README.
# Read by test/systemd.sh.
# shellcheck shell=bash disable=SC2016

# readme MACHINE 'COMMAND' PATTERN [WORD REPLACEMENT] types a command at a terminal, followed by
# $keys or else a yes. It has to succeed, and to print a line that matches.
readme() {
	local typed=$2 shown
	[ $# = 3 ] || typed=${typed/"$4"/"$5"}
	shown=$(mktemp -p "$work")
	on "$1" env TERM=xterm SHELL=/bin/bash timeout 180 script -qec "$typed" /dev/null <<<"${keys-y}" >"$shown" || fail "$2: exit code $?: $(cat "$shown")"
	grep -Eq -- "$3" "$shown" || fail "$2: not said: $3: $(cat "$shown")"
	echo "ok  $2"
}
# readme_in_background MACHINE 'COMMAND' [WORD REPLACEMENT] leaves a command running in a terminal of its own.
readme_in_background() {
	local typed=$2
	[ $# = 2 ] || typed=${typed/"$3"/"$4"}
	on "$1" tmux new-session -d -x 200 -s readme "$typed; echo exit code \$?; exec sleep 900"
	echo "    $2"
}
# shows MACHINE PATTERN waits for that terminal to show a line, and close_terminal MACHINE ends it.
shows() { until_true says "$2" on "$1" tmux capture-pane -p -J -S - -t readme; }
close_terminal() { on "$1" tmux kill-session -t readme; }
# example and example_in_background do the same for commands that only the manual shows.
example() { readme "$@"; }
example_in_background() { readme_in_background "$@"; }
# not_run 'COMMAND' 'REASON'
not_run() { echo "not run: $1: $2"; }
hq() { on hq warren "$@"; }

not_run 'make demo' 'it needs the source tree, and the browser scenario of the tour runs it'
not_run 'make test' 'it is a stage of its own'
not_run 'make build && sudo make install' 'test/install.sh runs it'
not_run 'make dist' 'it has made the packages of this scenario'

number=10
for name in hq web-1 web-2 nas-1 anna reception-pc billing; do
	add_machine $name $((number++))
	on $name ufw --force enable >/dev/null
	[ $name != reception-pc ] || continue # it gets an install line
	cp dist/*_"$(dpkg --print-architecture)".deb "$work/$name/root/opt/warren.deb"
	on $name dpkg -i /opt/warren.deb >/dev/null
done
cp dist-restic/*.deb "$work/hq/root/opt/restic.deb"
on hq dpkg -i /opt/restic.deb >/dev/null
on hq ufw allow 41820 >/dev/null
rules=$(on web-1 nft --stateless list ruleset 2>/dev/null)

echo "systemd: the first mesh"
keys=$'owner\n\n/root/recovery.txt\ny' # the name, no passphrase, the recovery key's file, and that it is saved
readme hq 'sudo warren init --name home' 'Deleted the copy'
unset keys
readme_in_background hq 'sudo warren up'
shows hq '^ready'
until_true says '"leader": "hq"' hq status --json
readme hq 'sudo warren invite' 'warren join'
readme_in_background web-1 'sudo warren join --name web-1 LINK' LINK "'$(hq invite --tag web,kiosk,laptop,server 2>/dev/null)'"
shows web-1 '\[y/N\]'
on web-1 tmux send-keys y Enter
until_true says web-1 hq pending
readme hq 'sudo warren approve web-1' 'web-1'
shows web-1 '^exit code 0'
on web-1 sh -c 'echo "desktop-user: lena" >/var/lib/warren/warren.yaml'
on web-1 systemctl start warren
until_true hq ping web-1
keys='echo "on $(hostname)"; exit'
readme hq 'sudo warren shell web-1' 'on web-1'
unset keys

hq down
shows hq '^exit code 0'
close_terminal hq
on hq systemctl start warren
until_true says '"leader": "hq"' hq status --json
readme hq 'warren customers add acme --name "Acme Ltd"' 'acme'

# enrol NAME 'FLAGS OF INVITE' [FLAG OF JOIN ...]
enrol() {
	# shellcheck disable=SC2086 # they are several words
	on "$1" warren join "$(hq invite $2 2>/dev/null)" --name "$1" --yes --no-wait "${@:3}" >/dev/null 2>&1
	hq approve "$1" --yes >/dev/null 2>&1
	on "$1" systemctl start warren
	until_true hq ping "$1"
}
enrol web-2 ''
enrol nas-1 '--role gateway --site paris'
enrol anna '--role technician' --person anna

echo "systemd: roll-outs and customers"
cp -r dist dist-device "$work/hq/root/root"
example hq 'warren update --publish -- dist/* dist-device/*' '[Pp]ublished'
refused "the install line" 0 '' on reception-pc bash -c "$(hq invite --no-approval --customer acme 2>&1 | grep '^sh -c') --name reception-pc"
eventually says '^inventory +passed' hq doctor --on reception-pc
example hq 'warren doctor --on reception-pc' '5 passed, 0 failed'
readme hq 'warren technicians grant anna --on customer:acme' 'anna'
example hq 'warren technicians grant anna --on customer:acme --manage --tag desk' 'anna'
until_true says '^reception-pc' on anna warren shell reception-pc --user lena -- hostname
echo "ok  a technician and a device meet, and neither has an open port"
readme hq 'warren report summary customer:acme --out acme.html' 'acme.html'
on hq grep -q 'Acme Ltd' acme.html
example hq 'warren devices --format ansible' 'customer_acme'

echo "systemd: monitoring"
until_true says web-1 hq query 'warren_firewall_enabled == 1'
readme hq 'warren alerts' 'SEVERITY|[Nn]o alert'
example hq 'warren device web-1' '[Dd]ebian'
hq gateway routes add 192.0.2.0/28 --site paris >/dev/null 2>&1
readme hq 'warren discover paris' '192\.0\.2\.1 '
example hq 'warren discover adopt --all' '192\.0\.2\.1'
until_true says '192\.0\.2\.1.*online' hq sources

echo "systemd: remote access"
cat >"$work/hq/root/root/policy.json" <<'POLICY'
{"customers": {"acme": {}}, "grants": [
	{"src": ["role:admin", "anna"], "dst": ["*"], "verbs": ["*"], "users": ["*", "root"], "record": true},
	{"src": ["web-2"], "dst": ["web-1"], "ip": ["tcp:80"]}]}
POLICY
hq policy apply policy.json --yes >/dev/null 2>&1
until_true on anna warren shell web-1 -- true
example_in_background anna 'warren shell web-1'
shows anna '@web-1'
on anna tmux send-keys 'echo sudo $((6 * 7))' Enter
example_in_background hq 'warren sessions watch 1a2b3c4d' 1a2b3c4d "$(on anna warren shell --list | grep -Eo '^[0-9a-f]{8}')"
shows hq 'sudo 42'
close_terminal hq
on anna tmux send-keys exit Enter
shows anna '^exit code 0'
until_true says 'terminal.*complete' hq sessions recordings
example hq 'warren sessions recordings --search sudo' 'anna +web-1'

head -c 5000000 /dev/urandom >"$work/hq/root/root/report.pdf"
readme hq 'warren cp report.pdf web-1:' 'report.pdf|MB'
same "the copy has arrived" "$(hq shell web-1 -- sha256sum report.pdf 2>/dev/null)" "$(on hq sha256sum report.pdf)"

on web-1 sh -c 'mkdir /srv/shop && echo orders >/srv/shop/index.html'
on web-1 systemd-run -q python3 -m http.server --bind :: --directory /srv/shop 80
readme_in_background hq 'warren forward web-1 8080:localhost:80'
until_true says orders on hq wget -qO- http://localhost:8080
close_terminal hq

echo "systemd: jobs"
readme hq 'warren run tag:kiosk -- uptime' 'load average'
echo 'touch /tmp/fixed' >"$work/hq/root/root/fix.sh"
example hq 'warren job create tag:laptop --when-online --script fix.sh' '[0-9a-f]{8}'
until_true on web-1 test -e /tmp/fixed

# shellcheck source=/dev/null
. test/systemd/repository.sh
rm "$work/web-1/root/etc/apt/sources.list"
work=$work/web-1 offer lab lock 1.0
on web-1 dpkg -i /srv/repo/pool/lock_1.0_all.deb >/dev/null
work=$work/web-1 offer lab-security lock 1.1
readme hq 'warren patches apply tag:web --security --canary 1' 'web-1|[0-9a-f]{8}'
until_true says '^1.1$' on web-1 lock

echo "systemd: vulnerabilities"
work=$work/web-1 offer lab-security lock 1.2
work=$work/hq advise 1.2
example hq 'warren patches feeds import all.zip kev.json' '^debian +current'
eventually says 'lock +1\.1 +1\.2' hq patches vulnerabilities --by cve
readme hq 'warren patches vulnerabilities --by cve' '^CVE-2030-0001 +yes .*web-1'
example hq 'warren searches save unpatched "size(device.cves) > 0" --alert info' 'unpatched'
until_true says 'web-1 matches the search unpatched' hq alerts
example hq 'warren patches apply tag:web --exploited' 'web-1'
until_true says '^1.2$' on web-1 lock

echo "systemd: the register"
hq register set contracts --customer acme name=Fibre "end=$(date -d '+30 days' +%F)" >/dev/null 2>&1
hq register export contracts contracts.xlsx 2>/dev/null
hq register set contracts Fibre end=2099-01-01 >/dev/null 2>&1
example hq 'warren register import contracts contracts.xlsx' '1 '
readme hq 'warren due --within 90d' 'Fibre'

echo "systemd: the help desk"
on hq systemd-run -q -p StandardOutput=file:/root/mails python3 -u -m smtpd -n -c DebuggingServer 127.0.0.1:2525
example hq 'warren alerts notify smtp --server mail.example.com:587 --from warren@example.com' 'Set the mail settings' mail.example.com:587 localhost:2525
example hq 'warren alerts notify add mail team it@example.com --tickets' 'team'
on web-1 runuser -u nobody -- warren tickets ask 'The printer jams' >/dev/null 2>&1
until_true says 'Subject: \[T-\w+\] The printer jams' on hq cat /root/mails
says 'New ticket' on hq cat /root/mails >/dev/null || fail "the mail does not say that the ticket is new"
readme hq 'warren tickets' 'The printer jams'

echo "systemd: backups"
readme hq 'warren snapshots stores add nas --on nas-1 --dir /srv/backups' 'nas'
readme hq 'warren snapshots plans add files tag:server --path /srv --store nas' 'files'
until_true says "^web-1 +files" hq snapshots
refused "a device reaches its store, although the mesh has no relay" 0 'backed up' hq snapshots take web-1
readme hq 'warren snapshots restore web-1 /srv/shop --to web-2:/tmp/restored' '[Rr]estored'
same "the files are in the host's /tmp" "$(on web-2 cat /tmp/restored/srv/shop/index.html)" orders

echo "systemd: a technician opens a desktop and a terminal, and restores a deleted file"
readme hq 'warren console' 'http://localhost'
readme anna 'warren desktop web-1' 'http://localhost'
CGO_ENABLED=0 go build -o "$work/anna/root/opt/look" ./test/look
on anna /opt/look "$(on anna warren desktop web-1 --no-open)" web-1 >"$work/looks" 2>&1 &
until_true says '^a picture$' cat "$work/looks"
echo "ok  the desktop shows a picture"
on anna warren shell web-1 -t --user root -- rm /srv/shop/index.html
on web-1 test ! -e /srv/shop/index.html
hq snapshots restore web-1 /srv/shop/index.html --to web-1:/ --yes
same "the file is back in its place" "$(on web-1 cat /srv/shop/index.html)" orders

echo "systemd: a service account reads and proposes, and a person signs"
example hq 'warren invite --role technician --service-account' 'warren join'
on billing sh -c 'mkdir -p /var/lib/warren && echo "api: 127.0.0.1:7781" >/var/lib/warren/warren.yaml'
enrol billing '--role technician --service-account'
hq technicians grant billing --on customer:acme --monitor read --yes >/dev/null 2>&1
token=$(on billing warren api tokens add first 2>/dev/null)
# call PROCEDURE BODY
call() { on billing wget -qO- --header "Authorization: Bearer $token" --post-data "$2" "http://127.0.0.1:7781/warren.$1"; }
until_true says INVENTORY_STATE_REPORTED call fleet.v1.SearchService/Search '{"selector": ["reception-pc"]}'
on billing systemctl restart warren
until_true says '"open"' call job.v1.ProposalService/Create \
	'{"key": "one", "reason": "a test", "script": "touch /tmp/proposed", "spec": {"selector": ["reception-pc"]}}'
echo "ok  the service answers the API, and its token outlasts a restart"
refused "the service account opens no shell" 3 'service account' on billing warren shell reception-pc -- true
example hq 'warren pending --requests' 'billing'
on reception-pc test ! -e /tmp/proposed
on hq script -qec "warren approve --request $(hq pending --requests | grep -Eo '^[0-9a-f]{8}')" /dev/null <<<y >/dev/null
until_true on reception-pc test -e /tmp/proposed
echo "ok  the proposed job runs once it is signed"

echo "systemd: other services stay behind the firewall"
same "warren has not changed the firewall" "$(on web-1 nft --stateless list ruleset 2>/dev/null)" "$rules"
shop=http://$(on web-1 ip -4 -br address show warren0 | grep -Eo '([0-9]+\.){3}[0-9]+')
refused "a granted port is blocked" 4 'timed out' on web-2 wget -T 2 -t 1 -O- "$shop"
refused "doctor says so" 1 'firewall blocks tcp:80' on web-1 warren doctor
on web-1 sh -c "$(grep -o 'sudo ufw .*' "$work/last")"
same "its command opens the port" "$(on web-2 wget -T 20 -t 1 -qO- "$shop")" orders
refused "doctor is content" 0 '^ok *firewall' on web-1 warren doctor

# A certificate from files stands in for Let's Encrypt, and nobody's DNS has a CAA record.
echo "systemd: browsers"
printf 'public: [192.0.2.10:41820]\nlisten-tls: 443\ningress: help.example.org\n' >"$work/hq/root/var/lib/warren/warren.yaml"
on hq sh -c 'ufw allow 443/tcp && ufw allow 3478/udp && systemctl restart warren' >/dev/null
until_true on anna warren ping hq
openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=anna -addext subjectAltName=DNS:anna.help.example.org \
	-keyout "$work/anna/root/root/key.pem" -out "$work/anna/root/root/cert.pem" 2>/dev/null
readme anna 'warren console publish --via hq' 'anna.help.example.org' hq 'hq --cert cert.pem --key key.pem'
readme anna 'warren assist' 'https://anna.help.example.org'
example anna 'warren console pair my-phone' 'https://anna.help.example.org' my-phone 'my-phone --trust-ingress'
until_true nsenter -t "$first" -n curl -fsS -m 20 --noproxy '*' --cacert "$work/anna/root/root/cert.pem" \
	--resolve anna.help.example.org:443:192.0.2.10 https://anna.help.example.org/
echo "ok  the guest's page comes through the ingress"

echo "systemd: a rescue"
on web-1 sh -c 'for number in 10 13 14; do ip route add unreachable 192.0.2.$number; done' # hq, nas-1 and anna
eventually says 'web-2 still hears it' on anna sh -c 'warren shell web-1 -- true 2>&1'
keys='echo "on $(hostname)"; exit'
example anna 'warren shell web-1 --via web-2' 'on web-1'
unset keys
