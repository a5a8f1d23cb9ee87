package update

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	jobv1 "warren/api/warren/job/v1"
)

// An install line is a one-line command that downloads warren from a controller, installs it and
// joins the mesh. InstallLines fills in the {PLACEHOLDERS} of the two templates below.
//
// Both lines accept any certificate, because only the hash is trusted. They try every controller
// three times, since a controller's port drops handshakes when a whole office starts at once.

// linuxLine is the install line for Linux.
//
//   - It does not replace an installed warren, since a line in a deployment tool outlives its
//     version, and dpkg would downgrade. It looks for warren on root's PATH, since root runs it.
//   - It asks dpkg for the architecture, since a 32-bit system may have a 64-bit kernel.
//   - It passes any arguments after the link on to "warren install".
//   - It tells rpm not to check a signature, which rpm 6 would demand. The signed hash replaces it.
//
// Its variables are s (sudo, if needed), t (target), i and o (install command and its option),
// g (download command), h and n (the package's hash and size), f (downloaded file) and u (URLs).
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

// windowsLine is the install line for PowerShell.
//
//   - It uses Windows' own curl.exe, because PowerShell 5.1 and 7 have no common way to accept any
//     certificate.
//   - It accepts the installer's exit code 3010, which is a success that asks for a restart.
//   - It gives the download the release's file name, because Windows repairs a program only from a
//     file with the name that it was installed from.
//   - It uses ProgramW6432, which is Program Files even in a deployment tool's 32-bit PowerShell.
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

const badHashMessage = "no download had the signed SHA-256, so nothing was installed; check the network, or ask for a new line"

// InstallLines returns the commands that download a published package, check its hash, install it
// and join the mesh with link. A package's URL is one of urls followed by the package's hash. A
// line is empty if no package for its system is published.
func InstallLines(publication *jobv1.Publication, urls []string, link string) (linux, windows string, _ error) {
	if err := CheckPublication(publication); err != nil {
		return "", "", err
	}

	// Drop unsafe URLs. Controllers announce their own addresses, and the zone of an IPv6 address
	// may be any text.
	urls = slices.DeleteFunc(slices.Clone(urls), func(url string) bool { return !isShellSafe(url) })
	if len(urls) == 0 || !isShellSafe(link) {
		return "", "", errors.New("the link has no address that a command can use")
	}

	fill := func(line string, replacements ...string) string {
		line = strings.NewReplacer("\n", " ", "\t", "").Replace(line)
		replacements = append(replacements, "{URLS}", strings.Join(urls, " "), "{LINK}", link, "{REFUSAL}", badHashMessage)
		return strings.NewReplacer(replacements...).Replace(line)
	}

	var cases []string
	toUnameArch := strings.NewReplacer("amd64.rpm", "x86_64.rpm", "arm64.rpm", "aarch64.rpm")
	for _, p := range publication.GetPackages() {
		switch {
		case p.GetTarget() == windowsTarget:
			windows = fill(windowsLine, "{VERSION}", publication.GetVersion(), "{SUM}", p.GetSha256(), "{SIZE}", strconv.FormatInt(p.GetSize(), 10))
		case slices.Contains(installTargets(), p.GetTarget()):
			cases = append(cases, fmt.Sprintf("%s) h=%s n=%d;;", toUnameArch.Replace(p.GetTarget()), p.GetSha256(), p.GetSize()))
		}
	}
	if len(cases) > 0 {
		linux = fill(linuxLine, "{CASES}", strings.Join(cases, " "))
	}
	return linux, windows, nil
}

// isShellSafe reports whether both sh and PowerShell take text literally when it is quoted.
func isShellSafe(text string) bool {
	return consistsOf(text, digits+letters+strings.ToUpper(letters)+"-_.:/#[]")
}
