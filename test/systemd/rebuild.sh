# A mesh that was made by the README's first steps loses its only controller, with the admin's key. The
# steps of docs/rebuild.md bring it back on a new machine. Read by test/systemd.sh.
# shellcheck shell=bash disable=SC2016

# typed MACHINE KEYS COMMAND runs a command at a terminal, at which somebody types the keys.
typed() { on "$1" env TERM=xterm SHELL=/bin/bash timeout 180 script -qec "$3" /dev/null <<<"$2"; }
# new_machine NAME NUMBER boots a Debian that has warren and a firewall.
new_machine() {
	add_machine "$1" "$2"
	install -m 755 bin/warren "$work/$1/root/usr/local/bin/warren"
	on "$1" ufw --force enable >/dev/null
}
# as_service MACHINE
as_service() {
	on "$1" warren install --now >/dev/null 2>&1
	until_true on "$1" warren status --check
}
# admit CONTROLLER MACHINE
admit() {
	on "$2" warren join --name "$2" "$(on "$1" warren invite 2>/dev/null)" --yes --no-wait >/dev/null 2>&1
	on "$1" warren approve "$2" --yes >/dev/null 2>&1
	as_service "$2"
	until_true on "$1" warren ping "$2"
}

new_machine hq 10
new_machine web-1 11
on hq ufw allow 41820 >/dev/null
# The name, no passphrase, the recovery key's file, and that it is saved.
refused "the mesh is created" 0 'Deleted the copy' typed hq $'owner\n\n/root/recovery.txt\ny' 'sudo warren init --name home'
mv "$work/hq/root/root/recovery.txt" "$work/recovery.txt"
as_service hq
until_true says '"leader": "hq"' on hq warren status --json
refused "a secret is sealed to the recovery key" 0 'or with the recovery key' on hq sh -c 'echo hunter2 | warren secrets add router --secret-file -'
admit hq web-1
until_true says 'backup is on web-1' on hq warren status
echo "ok  the confined service of a member holds a backup"

echo "systemd: the controller is lost"
on hq systemctl kill --signal KILL warren
on hq systemctl disable -q --now warren
on hq rm -r /var/lib/warren
on hq ip link delete lan0
box ip link delete port10 2>/dev/null || true # it may have gone with its peer already

backup=$(on web-1 warren status | grep -Eo '/var/lib/warren/controller-backups/\S+\.age')
new_machine successor 10
on successor ufw allow 41820 >/dev/null
cp "$work/web-1/root$backup" "$work/recovery.txt" "$work/successor/root/root"
refused "the backup is restored" 0 'Backup of mesh home' typed successor y "sudo warren restore ${backup##*/} --recovery-key recovery.txt"
as_service successor
eventually says '"peers_online": 1' on successor warren status --json
until_true typed successor y 'sudo warren technicians recover anna --recovery-key recovery.txt'
echo "ok  the member is back, and an admin is appointed"
on successor warren secrets set router --reader anna --recovery-key recovery.txt 2>/dev/null
on successor rm recovery.txt

same "the secret opens" "$(on successor warren secrets open router)" hunter2
until_true says '^web-1' on successor warren shell web-1 -- hostname
echo "ok  the new admin opens a terminal"
new_machine web-2 12
admit successor web-2
until_true says 'backup is on .*web-2' on successor warren status
echo "ok  a machine joins, and the controller leaves backups again"
