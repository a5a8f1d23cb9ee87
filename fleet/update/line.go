package update

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	jobv1 "warren/api/warren/job/v1"
)

// Both lines accept any certificate, because only the hash is trusted. They go round the
// controllers three times, since a port drops handshakes when a whole office starts at once.

// linuxLine leaves an installed warren alone: a line in a deployment tool outlives its version, and
// dpkg would downgrade. It looks for one on root's PATH, where it also runs it. It asks dpkg for the
// architecture, since a 32-bit system may have a 64-bit kernel. Words after the link go to warren install.
// The signed hash takes the place of the signature that rpm 6 demands.
const linuxLine = `sh -c 'set -ef;
	fail() { echo "error: $*" >&2; exit 1; };
	has() { command -v $1 >/dev/null; };
	s=; [ $(id -u) = 0 ] || s=sudo;
	if ! $s sh -c "command -v warren" >/dev/null; then
		if dpkg -s dpkg >/dev/null 2>&1; then t=$(dpkg --print-architecture).deb i="dpkg -i" o=;
		elif has rpm; then t=$(uname -m).rpm i="rpm -U" o=--nosignature;
		else fail "this needs dpkg or rpm; use the tar.gz"; fi;
		if has curl; then g="curl -fgksS -y 30 --connect-timeout 10"; elif has wget; then g="wget -qO- -t 1 -T 30 --no-check-certificate"; else fail "install curl or wget first"; fi;
		case $t in {CASES} *) fail "no $t is published; see warren update --help";; esac;
		d=$(mktemp -d); trap "rm -r \"\$d\"" 0; f=$d/$t; u="{URLS}"; ok=;
		echo Downloading warren;
		for a in $u $u $u; do
			$g $a$h | head -c $n >"$f";
			if [ "$(sha256sum <"$f" | head -c 64)" = $h ]; then ok=1; break; fi;
			sleep 1;
		done;
		[ "$ok" ] || fail "{REFUSAL}";
		$s $i "$f" $o >/dev/null;
	fi;
	$s warren install --now --invite "$@"' sh '{LINK}'`

// windowsLine uses Windows' own curl.exe, because PowerShell 5.1 and 7 have no common way to accept
// a certificate. The installer's exit code 3010 is a success that asks for a restart. The download has
// the release's file name, because Windows repairs only from a file of the name that it installed.
// ProgramW6432 is Program Files also in the 32-bit PowerShell of a deployment tool.
const windowsLine = `& {
	$w = "$env:ProgramW6432\warren\warren.exe";
	if (Test-Path $w) {
		& $w install --now --invite '{LINK}';
		if ($LASTEXITCODE -ne 0) { throw "warren install ended with $LASTEXITCODE; follow its advice above" };
		return
	};
	$h = '{SUM}'; $ok = $false;
	$d = Join-Path ([IO.Path]::GetTempPath()) "warren-$(New-Guid)";
	$f = Join-Path $d 'warren_{VERSION}_windows_amd64.msi';
	try {
		$null = New-Item $d -ItemType Directory -ErrorAction Stop;
		'Downloading warren';
		foreach ($a in (-split '{URLS}') * 3) {
			curl.exe -fgksS -y 30 --connect-timeout 10 --max-filesize {SIZE} -o $f "$a$h";
			$ok = (Test-Path $f) -and (Get-FileHash $f -Algorithm SHA256).Hash -eq $h;
			if ($ok) { break };
			Start-Sleep 1
		};
		if (-not $ok) { throw '{REFUSAL}' };
		$c = (Start-Process msiexec.exe -Wait -PassThru -ArgumentList ('/i "{0}" /qn /l*v "{1}.log" INVITE="{LINK}"' -f $f, $d)).ExitCode;
		if ($c -notin 0, 3010) { throw "the installer ended with $c; run this as administrator, or read $d.log" };
		Remove-Item "$d.log" -ErrorAction Ignore;
		'Installed warren'
	} finally { Remove-Item $d -Recurse -ErrorAction Ignore }
}`

const refusal = "no download had the signed SHA-256, so nothing was installed; check the network, or ask for a new line"

// InstallLines returns the commands that download a published package, compare its hash, install it
// and join with link. A package is at one of urls followed by its hash. A line is empty where no
// package for its system is published.
func InstallLines(publication *jobv1.Publication, urls []string, link string) (linux, windows string, _ error) {
	if err := CheckPublication(publication); err != nil {
		return "", "", err
	}
	// Controllers announce their own addresses, and the zone of an IPv6 address may be any text.
	urls = slices.DeleteFunc(slices.Clone(urls), func(url string) bool { return !plainInShells(url) })
	if len(urls) == 0 || !plainInShells(link) {
		return "", "", errors.New("the link has no address that a command can use")
	}
	fill := func(line string, more ...string) string {
		line = strings.NewReplacer("\n", " ", "\t", "").Replace(line)
		more = append(more, "{URLS}", strings.Join(urls, " "), "{LINK}", link, "{REFUSAL}", refusal)
		return strings.NewReplacer(more...).Replace(line)
	}
	var cases []string
	asUname := strings.NewReplacer("amd64.rpm", "x86_64.rpm", "arm64.rpm", "aarch64.rpm")
	for _, p := range publication.GetPackages() {
		switch {
		case p.GetTarget() == windowsTarget:
			windows = fill(windowsLine, "{VERSION}", publication.GetVersion(), "{SUM}", p.GetSha256(), "{SIZE}", strconv.FormatInt(p.GetSize(), 10))
		case slices.Contains(installTargets(), p.GetTarget()):
			cases = append(cases, fmt.Sprintf("%s) h=%s n=%d;;", asUname.Replace(p.GetTarget()), p.GetSha256(), p.GetSize()))
		}
	}
	if len(cases) > 0 {
		linux = fill(linuxLine, "{CASES}", strings.Join(cases, " "))
	}
	return linux, windows, nil
}

// plainInShells reports whether text means nothing but itself between quotes, to sh and PowerShell.
func plainInShells(text string) bool {
	return only(text, digits+letters+strings.ToUpper(letters)+"-_.:/#[]")
}
