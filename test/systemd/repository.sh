# An apt repository in the container whose folder is $work. Read by the scenarios that patch.
# shellcheck shell=bash

# offer SUITE PACKAGE VERSION [POSTINST] publishes a package whose program prints its version.
offer() {
	local repo=$work/root/srv/repo
	local tree=$work/$2-$3 deb=pool/$2_$3_all.deb suite=$repo/dists/$1 index
	index=main/binary-$(dpkg --print-architecture)/Packages
	install -d -m 755 "$tree"/{DEBIAN,usr/bin} "$repo/pool" "$suite/${index%/*}"
	printf 'Package: %s\nVersion: %s\nArchitecture: all\nMaintainer: lab\nDescription: prints its version\n' "$2" "$3" >"$tree/DEBIAN/control"
	printf '#!/bin/sh\necho %s\n' "$3" >"$tree/usr/bin/$2"
	printf '#!/bin/sh\n%s\n' "${4:-}" >"$tree/DEBIAN/postinst"
	chmod 755 "$tree/usr/bin/$2" "$tree/DEBIAN/postinst"
	dpkg-deb -Znone --build "$tree" "$repo/$deb" >/dev/null
	printf '%s\nFilename: %s\nSize: %s\nSHA256: %s\n\n' "$(cat "$tree/DEBIAN/control")" "$deb" "$(size "$repo/$deb")" "$(digest "$repo/$deb")" >>"$suite/$index"
	printf 'Suite: %s\nComponents: main\nArchitectures: %s\nDate: %s\nSHA256:\n %s %s %s\n' \
		"$1" "$(dpkg --print-architecture)" "$(date -Ru)" "$(digest "$suite/$index")" "$(size "$suite/$index")" "$index" >"$suite/Release"
	echo "deb [trusted=yes] copy:/srv/repo $1 main" >"$work/root/etc/apt/sources.list.d/$1.list"
}
size() { stat -c %s "$1"; }
digest() { sha256sum "$1" | cut -d' ' -f1; }

# advise FIXED writes Debian's advisory for the package lock to /root/all.zip, and CISA's entry for its CVE to /root/kev.json.
advise() {
	local now release
	now=$(date -u +%FT%TZ)
	release=$(sed -n 's/^VERSION_ID="\(.*\)"$/\1/p' "$work/root/usr/lib/os-release")
	cat >"$work/advisory.json" <<JSON
{"id": "DEBIAN-CVE-2030-0001", "upstream": ["CVE-2030-0001"], "modified": "$now", "affected": [{
  "package": {"ecosystem": "Debian:$release", "name": "lock"},
  "ranges": [{"type": "ECOSYSTEM", "events": [{"introduced": "0"}, {"fixed": "$1"}]}]}]}
JSON
	python3 -m zipfile -c "$work/root/root/all.zip" "$work/advisory.json"
	echo "{\"dateReleased\": \"$now\", \"count\": 1, \"vulnerabilities\": [{\"cveID\": \"CVE-2030-0001\"}]}" >"$work/root/root/kev.json"
}
