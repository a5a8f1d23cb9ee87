# A technician who was given access by the defaults works on an installed machine, and is refused on the
# admin's. All three are Debians with the deb and ufw. Read by test/systemd.sh.
# shellcheck shell=bash disable=SC2016

number=10
for name in hq web-1 bob; do
	add_machine $name $((number++))
	on $name ufw --force enable >/dev/null
	cp dist/*_"$(dpkg --print-architecture)".deb "$work/$name/root/opt/warren.deb"
	on $name dpkg -i /opt/warren.deb >/dev/null
done
on hq ufw allow 41820 >/dev/null
hq() { on hq warren "$@"; }

# lena founds the mesh by sudo, so her account can use the admin's key.
on hq sh -c 'SUDO_UID=$(id -u lena) warren init --name home --yes' >/dev/null 2>&1
on hq sh -c 'echo "desktop-user: lena" >/var/lib/warren/warren.yaml'
on hq systemctl start warren
until_true says '"leader": "hq"' hq status --json
until_true on hq runuser -u lena -- warren invite

on web-1 warren join "$(hq invite 2>/dev/null)" --name web-1 --yes --no-wait >/dev/null 2>&1
on web-1 sh -c 'echo "desktop-user: lena" >/var/lib/warren/warren.yaml'
on bob warren join "$(hq invite --role technician 2>/dev/null)" --name bob --person bob --yes --no-wait >/dev/null 2>&1
for name in web-1 bob; do
	hq approve $name --yes >/dev/null 2>&1
	on $name systemctl start warren
	until_true hq ping $name
done
refused "the grant says what it leaves out" 0 'the screen with consent: hq' hq technicians grant bob --on '*' --yes

until_true says '^lena' on bob warren shell web-1 -t --user lena -- id -un
echo "ok  the technician has a terminal on a device"
CGO_ENABLED=0 go build -o "$work/bob/root/opt/look" ./test/look
on bob /opt/look "$(on bob warren desktop web-1 --no-open)" web-1 >"$work/looks" 2>&1 &
until_true says '^a picture$' cat "$work/looks"
echo "ok  the technician sees its desktop"

refused "the admin's account is closed to the technician" 3 'only a grant that names it' \
	on bob warren shell hq --user lena -- warren technicians grant bob --on '*' --user root --yes
refused "a desktop there needs consent" 0 'has to agree' on bob sh -c 'timeout 60 /opt/look "$(warren desktop hq --no-open)" hq || true'
! grep -q '^a picture$' "$work/last" || fail "the admin's desktop was shown"
refused "the technician still monitors it" 0 '^hq ' on bob warren top hq --count 1

refused "a grant that names it says whose key it hands over" 0 "hands the key of owner and a controller's key to bob" \
	hq technicians grant bob --on hq --yes
until_true says '^lena$' on bob warren shell hq --user lena -- id -un
echo "ok  that grant opens it"
