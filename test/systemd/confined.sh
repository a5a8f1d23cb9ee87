# Whatever takes a path uses the host's files, while the node stays confined. The service is
# controller, technician's machine, store and device at once. Read by test/systemd.sh.
# shellcheck shell=bash disable=SC2016

install -m 755 bin/warren bin/restic "$work/root/usr/local/bin/"
echo "127.0.0.1 localhost" >>"$work/root/etc/hosts"
box warren init --name lab --node box >/dev/null 2>&1
cat >"$work/root/var/lib/warren/warren.yaml" <<'OPTIONS'
sample-seconds: 5
watch-certificates: [/tmp/cert.pem]
watch-backups: [/var/tmp/dump.sql]
public: ["192.0.2.1:41820"]
listen-tls: 443
ingress: help.example
OPTIONS
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 90 -subj /CN=watched-in-tmp \
	-addext 'subjectAltName=DNS:*.help.example' -keyout - 2>/dev/null | box tee /tmp/cert.pem >/dev/null
box sh -c 'mkdir /tmp/data; echo scratch >/tmp/data/a; echo rows >/var/tmp/dump.sql; touch -d @1700000000 /var/tmp/dump.sql'
box su lena -c 'echo letter >~/letter'
box mount --mkdir -t tmpfs /dev/fake-disk /var/tmp/scratch
box warren install --now >/dev/null 2>&1
until_true says '"leader": "box"' box warren status --json

# works NAME ARGUMENT... is a command of warren that has to succeed.
works() {
	box warren "${@:2}" >"$work/last" 2>&1 || fail "$1: $(cat "$work/last")"
	echo "ok  $1"
}
# writes FILE ARGUMENT... is one that has to leave that file on the host.
writes() {
	works "$2 writes $1" "${@:2}"
	box test -s "$1" || fail "$1 is not on the host"
}

# The store's disk is mounted after the node has started, and where the node cannot see it.
box sh -c 'mkdir /tmp/disk /mnt/disk && mount --bind /mnt/disk /tmp/disk'
writes /mnt/disk/store/warren-store.txt snapshots stores add nas --on box --dir /tmp/disk/store
works "a plan" snapshots plans add files box --store nas --every '0 2 29 2 *' --path /home --path /tmp/data \
	--before 'echo "$HOME$NOTIFY_SOCKET" >/tmp/data/before' --after 'echo after >/home/after' --dump 'db=cat /var/tmp/dump.sql'
writes /home/after snapshots take box
works "its verification" snapshots verify box
works "a restore to /tmp" snapshots restore box --to box:/tmp/restored
same "... has /home, /tmp, the command's file and the dump" \
	"$(box sh -c 'cd /tmp/restored && cat home/lena/letter tmp/data/a tmp/data/before db' | xargs)" "letter scratch /root rows"

box sh -c 'echo invoice >/tmp/disk/store/invoice'
works "a plan for a folder that holds a store and other files" snapshots plans add disk box --store nas --every '0 2 29 2 *' --path /tmp/disk
works "... and its backup" snapshots take box --plan disk
works "... and its restore" snapshots restore box --plan disk --to box:/tmp/shared
same "... have only the other files" "$(box ls -A /tmp/shared/tmp/disk/store)" invoice
works "... and that plan's removal" snapshots plans remove disk --yes
works "a later backup of the first plan" snapshots take box

box nft 'add table ip lab; add chain ip lab input { type filter hook input priority filter; ip daddr 127.0.0.1 ct state new drop; }'
refused "a firewall that blocks loopback is named" 6 'loopback' box timeout 60 warren snapshots take box
box nft delete table ip lab

box umount /tmp/disk
refused "the store's disk can be unmounted, and is missed" 6 'mount its disk' box warren snapshots files box /home
box mount --bind /mnt/disk /tmp/disk
box rm /home/lena/letter
writes /home/lena/letter snapshots restore box /home/lena/letter --to box:/
same "... in its place, for its owner" "$(box stat -c %U /home/lena/letter)" lena

box sh -c 'mkdir -p /srv/books /mnt/books /srv/docs && mount --bind /mnt/books /srv/books && cd /srv &&
	echo sums >books/one && ln books/one books/two && echo saved | tee hosts zone docs/f >/dev/null && chown -R lena docs &&
	head -c 1M /dev/urandom >large && runuser -u lena -- ln -s /srv/docs /home/lena/docs'
works "a plan with a disk below a path" snapshots plans add mounts box --store nas --every '0 2 29 2 *' --path /srv --path /home/lena/docs
works "... and its backup" snapshots take box --plan mounts
box sh -c 'cd /srv && rm books/* zone docs/f && mount --bind /etc/passwd hosts'
writes /srv/docs/f snapshots restore box /home/lena/docs/f --plan mounts --to box:/ --overwrite --yes
same "... through a user's link, which stays" "$(box readlink /home/lena/docs)" /srv/docs
refused "a file that is mounted over is listed" 1 'not restored: /srv/hosts' box warren snapshots restore box /srv --to box:/ --overwrite --yes
same "... and the rest is restored, with its hard links" "$(box stat -c %h /srv/zone /srv/books/two | xargs)" "1 2"
box umount /srv/hosts /srv/books
refused "a disk that is no longer mounted is missed" 1 'partial: /srv/books is no longer mounted' box warren snapshots take box --plan mounts
refused "... by the next backup too" 1 'no longer mounted' box warren snapshots take box --plan mounts
refused "... and its restore names the last complete backup" 4 'try: --at' box warren snapshots restore box /srv/books --to box:/
works "... until it is forgotten" snapshots take box --plan mounts --forget-mounts

pack=$(box sh -c 'ls -S /mnt/disk/store/*/data/*/* | head -1')
box sh -c "mv $pack /mnt/pack && mount -o remount,bind,ro /tmp/disk"
refused "damage on a read-only disk is reported" 1 'damaged' box warren snapshots verify box --plan files
refused "... and listed" 0 'files  *failed' box warren snapshots
box sh -c "mv /mnt/pack $pack && mount -o remount,bind,rw /tmp/disk"
works "... until a verification passes" snapshots verify box --plan files
works "that plan's removal" snapshots plans remove mounts --yes
box rm /home/lena/docs

box sh -c 'echo a passphrase of many words >/tmp/passphrase'
writes /tmp/mesh.age backup /tmp/mesh.age --passphrase-file /tmp/passphrase
writes /home/lena/bundle.tar.gz bundle /home/lena/bundle.tar.gz
writes /tmp/inventory.html report inventory --out /tmp/inventory.html
writes /tmp/components.xlsx register export components /tmp/components.xlsx
writes /tmp/plan.html continuity print --out /tmp/plan.html
writes /home/lena/copied cp /tmp/data/a box:/home/lena/copied --user root
writes /tmp/fetched cp box:/tmp/data/a /tmp/fetched --user root
writes /tmp/by-job run box --user root --yes -- cp /tmp/data/a /tmp/by-job
admin=$(box warren technicians | awk 'NR == 2 {print $1}')
works "a secret from /tmp" secrets add router --reader "$admin" --secret-file /tmp/data/a
works "a certificate from /tmp" console publish --via box --cert /tmp/cert.pem --resolver 127.0.0.1
works "a customer" customers add acme --yes
writes /tmp/former customers offboard acme --yes --out /tmp/former

until_true says watched-in-tmp box warren device box --json
until_true says '1700000000000|2023-11-14' box warren device box --json
echo "ok  files in /tmp and /var/tmp are watched"
until_true says '"mount": "/var/tmp/scratch"' box warren device box --json
until_true says /var/tmp/scratch box warren query warren_disk_size_bytes
echo "ok  a disk below /var/tmp is listed and measured"

# Without its abstract socket, this display is found only through /tmp.
box sh -c 'printf "\377\377\0\0\0\0017\0\022MIT-MAGIC-COOKIE-1\0\020%s" 0123456789abcdef >/tmp/authority'
box systemd-run -q Xvfb :7 -auth /tmp/authority -nolisten local -screen 0 640x480x24
until_true says '^screenshot +passed' box warren doctor --on box
echo "ok  a display with its socket and its key in /tmp"

box sysctl -qw net.ipv6.conf.all.disable_ipv6=1
until_true says 'inet6 fd' box ip address show warren0
box sysctl -qw net.ipv6.conf.all.disable_ipv6=0
echo "ok  the tunnel gets its address back when IPv6 is switched off"

main() { box systemctl show -P MainPID warren; }
refused "the node still cannot write to homes" 1 'Read-only file system' box nsenter -t "$(main)" -m touch /home/by-node
confined() { [ "$(box sh -c "readlink /proc/$(main)/task/*/ns/mnt" | sort -u | wc -l)" = 1 ]; }
until_true confined
echo "ok  and none of its threads has stayed outside"

box rm /home/after
works "a plan that kills the node" snapshots plans set files --before 'kill -9 $PPID; sleep 9'
box warren snapshots take box >/dev/null 2>&1 || true
until_true box test -s /home/after
echo "ok  the command that it owes runs on the host at the next start"
same "... which was the only restart" "$(box systemctl show -P NRestarts warren)" 1

box systemctl stop warren
box rm -r /var/lib/warren
works "the controller is restored from /tmp" restore /tmp/mesh.age --passphrase-file /tmp/passphrase --yes
box systemctl start warren
until_true says '"leader": "box"' box warren status --json
until_true says '^files' box warren snapshots plans
works "... gets restic, which its backup lacks" snapshots plans set files
refused "... and reads its store again" 0 letter box warren snapshots files box /home/lena
