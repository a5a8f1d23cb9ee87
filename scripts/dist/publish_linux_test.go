package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"testing"
	"time"

	"warren/fleet/update"
	"warren/fleet/update/updatetest"
	"warren/internal/testing/needtest"
	"warren/internal/testing/waittest"
)

// privateRoots defines the shell functions apt SIZE and dnf SIZE, which install warren from a
// repository into the new folder root.
const privateRoots = `
: "${KEY:=$PWD/dist-release/warren.asc}"
fresh() {
	rm -rf root
	mkdir -p root/var/lib/dpkg root/var/cache/apt/archives/partial root/var/log/apt root/etc/apt/preferences.d root/repos
	touch root/var/lib/dpkg/status
}
apt() {
	fresh
	export APT_CONFIG=$PWD/root/apt.conf
	echo "Dir \"$PWD/root\"; APT::Sandbox::User root; DPkg::Options { \"--root=$PWD/root\"; \"--log=/dev/null\"; };" >"$APT_CONFIG"
	echo "deb [signed-by=$KEY] copy:$PWD/dist-release/$1/apt ./" >root/etc/apt/sources.list
	apt-get update
	apt-get install -y warren
}
dnf() {
	fresh
	printf '%s\n' [warren] name=warren "baseurl=file://$PWD/dist-release/$1/rpm" gpgcheck=1 repo_gpgcheck=1 "gpgkey=file://$KEY" >root/repos/warren.repo
	echo "[main]" >root/dnf.conf
	command dnf -y --noplugins --config "$PWD/root/dnf.conf" --installroot "$PWD/root" --releasever 1 --setopt "reposdir=$PWD/root/repos" install warren
}
alter() { for file; do printf X | dd of="$file" bs=1 seek=$(($(stat -c %s "$file") - 20)) conv=notrunc status=none; done; }
`

func shell(t *testing.T, dir, script string) (string, error) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "sh", "-ec", privateRoots+script)
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), "LC_ALL=C")
	out, err := cmd.CombinedOutput()
	return string(out), err
}

func mustShell(t *testing.T, dir, script string) string {
	t.Helper()
	out, err := shell(t, dir, script)
	if err != nil {
		t.Fatalf("%s: %v\n%s", script, err, out)
	}
	return out
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// fakeDist returns a folder with those of make dist. The packages have no scripts, and their
// program is a text that ends in "full" or "device".
func fakeDist(t *testing.T) string {
	t.Helper()
	waittest.Long(t)
	needtest.Root(t)
	const nfpm = "../../.bin/nfpm"
	needtest.Programs(t, nfpm, "libdeflate-gzip", "dpkg", "rpm")
	dir := t.TempDir()
	for size, folder := range map[string]string{"full": "dist", "device": "dist-device"} {
		program := filepath.Join(dir, size)
		must(t, write(program, []byte(updatetest.ELF+size)))
		entries := []entry{{at: "usr/bin/warren", from: program, mode: 0o755, tar: "warren"}}
		r := release{
			options: options{to: filepath.Join(dir, folder), nfpm: nfpm},
			version: "1.2.3", when: time.Unix(1700000000, 0), system: "linux", scratch: t.TempDir(), small: size == "device",
		}
		for _, arch := range arches() {
			r.arch = arch
			must(t, r.tarball(r.product(), r.name(), entries))
			for _, format := range []string{"deb", "rpm"} {
				must(t, r.runNFPM(format, r.recipe("warren", summary, description, "Apache-2.0"), entries))
			}
		}
		must(t, sums(r.to))
	}
	for _, folder := range []string{"dist-macos", "dist-restic", "dist-container"} {
		must(t, write(filepath.Join(dir, folder, sumsFile), nil))
	}
	return dir
}

func TestSmallAndFullPackagesReplaceEachOther(t *testing.T) {
	t.Parallel()
	dir := fakeDist(t)
	for name := range strings.FieldsSeq(mustShell(t, dir, "cd dist; ls warren*")) {
		for file, small := range map[string]bool{"dist/" + name: false, "dist-device/" + strings.Replace(name, "warren", "warren-device", 1): true} {
			if p, err := update.Inspect(filepath.Join(dir, file)); err != nil || p.Small != small || p.Version != "1.2.3" {
				t.Errorf("warren update reads %s as %+v: %v", file, p, err)
			}
		}
	}
	for _, install := range []string{
		`dpkg --root="$PWD/root" --log=/dev/null -i $1/*` + runtime.GOARCH + `.deb`,
		`rpm --root "$PWD/root" -U $2 $1/*$(uname -m).rpm`,
	} {
		mustShell(t, dir, `put() { `+install+`; }; fresh
			put dist-device; cmp device root/usr/bin/warren
			put dist; cmp full root/usr/bin/warren
			put dist-device --oldpackage; cmp device root/usr/bin/warren`)
	}
}

func TestAptAndDnfInstallOnlyWhatIsSigned(t *testing.T) {
	dir := fakeDist(t)
	needtest.Programs(t, "gpg", "gpg-agent", "dpkg-scanpackages", "rpmsign", "createrepo_c", "apt-get", "dnf")
	t.Setenv("GNUPGHOME", t.TempDir())
	defer mustShell(t, dir, "gpgconf --kill gpg-agent")
	keys := mustShell(t, dir, `for name in stranger publisher; do gpg --batch --passphrase '' --quick-generate-key $name rsa2048 sign 2>/dev/null; done
		gpg --armor --output stranger.asc --export stranger
		gpg --list-keys publisher`)
	p := publisher{key: regexp.MustCompile(`[0-9A-F]{40}`).FindString(keys), from: filepath.Join(dir, "dist"), when: time.Now()}
	must(t, p.publish())

	mustShell(t, dir, `gpg --output key.gpg --dearmor dist-release/warren.asc
		gpgv --keyring ./key.gpg dist-release/SHA256SUMS.asc dist-release/SHA256SUMS
		mkdir all; cp dist/warren* dist-device/warren* all; cd all
		test "$(sha256sum -c ../dist-release/SHA256SUMS | grep -c OK)" = 12`)
	mustShell(t, dir, `test "$(grep -c ^Architecture: dist-release/device/apt/Packages)" = 2`)
	mustShell(t, dir, `for tool in apt dnf; do for size in full device; do $tool $size; cmp $size root/usr/bin/warren; done; done`)

	mustShell(t, dir, "cp -a dist-release good")
	for script, want := range map[string]string{
		"alter dist-release/device/apt/*.deb; apt device":                "Hash Sum mismatch",
		"alter dist-release/device/apt/Packages; apt device":             "Hash Sum mismatch",
		"sed -i s/Label/Lebel/ dist-release/*/apt/InRelease; apt device": "is not signed",
		"KEY=$PWD/stranger.asc; apt device":                              "is not signed",
		"alter dist-release/device/rpm/*.rpm; dnf device":                "incorrect checksum",
		"echo >>dist-release/device/rpm/repodata/repomd.xml; dnf device": "GPG signature verification error",
		"KEY=$PWD/stranger.asc; dnf device":                              "GPG signature verification error",
	} {
		if out, err := shell(t, dir, script); err == nil || !strings.Contains(out, want) {
			t.Errorf("%s: %v, want %q in\n%s", script, err, want, out)
		}
		mustShell(t, dir, "test ! -e root/usr/bin/warren; rm -r dist-release; cp -a good dist-release")
	}

	mustShell(t, dir, "alter dist-device/*.deb")
	for key, want := range map[string]string{
		p.key: "are not those of its SHA256SUMS", "publisher": "not the fingerprint", strings.Repeat("A", 40): "find the secret key",
	} {
		p.key = key
		if err := p.publish(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("with the key %s: %v, want %q", key, err, want)
		}
	}
	mustShell(t, dir, "diff -r good dist-release")
}

func TestADownloadIsBounded(t *testing.T) {
	t.Parallel()
	for sizeAndName, fits := range map[string]bool{
		"28000000 warren-device.deb": true, "28000001 warren-device.deb": false,
		"30000000 warren-device.tar.gz": true, "30000001 warren-device.tar.gz": false,
	} {
		dir := t.TempDir()
		mustShell(t, dir, "truncate -s "+sizeAndName)
		if err := checkDownloads(dir, update.SmallName); (err == nil) != fits {
			t.Errorf("%s: %v", sizeAndName, err)
		}
	}
}
