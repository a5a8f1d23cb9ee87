package patch

import (
	"context"
	"crypto/sha256"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"warren/internal/testing/waittest"
)

// debian has the real apt and dpkg, and a repository with two suites.
type debian struct {
	*privateRoot
	indexes map[string]string
}

func newDebian(t *testing.T) *debian {
	d := &debian{newPrivateRoot(t, "apt-get", "dpkg", "dpkg-deb"), map[string]string{}}
	options := []string{"--root=" + d.root, "--log=" + d.path("dpkg.log"), "--force-script-chrootless", "--force-unsafe-io"}
	d.write("apt.conf", fmt.Sprintf("Dir %q;\nDir::State::status %q;\nAPT::Sandbox::User root;\nAPT::Architecture amd64;\nDPkg::Options {\"%s\";};\n",
		d.root, d.path("/var/lib/dpkg/status"), strings.Join(options, `";"`)))
	d.write("/etc/apt/sources.list", "deb [trusted=yes] copy:"+d.path("repo")+" stable main\ndeb [trusted=yes] copy:"+d.path("repo")+" stable-security main\n")
	d.sh("mkdir -p var/lib/apt/lists/partial var/cache/apt/archives/partial var/log/apt var/lib/dpkg/updates var/lib/dpkg/info etc/apt/preferences.d etc/apt/apt.conf.d repo/pool; touch var/lib/dpkg/status")
	for _, name := range []string{"apt-get", "apt-cache", "apt-mark"} {
		d.programs[name] = `APT_CONFIG="$ROOT/apt.conf" exec ` + name + ` "$@"`
	}
	d.programs["dpkg"] = "exec dpkg " + strings.Join(options, " ") + ` "$@"`
	d.programs["dpkg-query"] = `exec dpkg-query --admindir="$ROOT/var/lib/dpkg" "$@"`
	d.publish("stable", "")
	d.publish("stable-security", "")
	return d
}

// build makes a package "name version" with more lines of its control file, and with
// files as pairs of name and text. It gives the package's entry in an index.
func (d *debian) build(pkg, more string, files ...string) (file, stanza string) {
	d.t.Helper()
	name, version, _ := strings.Cut(pkg, " ")
	dir := "build/" + name + "_" + version
	control := fmt.Sprintf("Package: %s\nVersion: %s\nArchitecture: all\nMaintainer: x\nDescription: x\n%s", name, version, strings.TrimLeft(more+"\n", "\n"))
	d.write(dir+"/DEBIAN/control", control)
	for i := 0; i < len(files); i += 2 {
		d.write(dir+"/"+files[i], files[i+1])
	}
	file = "pool/" + name + "_" + version + "_all.deb"
	d.sh(`dpkg-deb -Znone --build "$1" "repo/$2"`, dir, file)
	deb := d.read("repo/" + file)
	return d.path("repo/" + file), fmt.Sprintf("%sFilename: %s\nSize: %d\nSHA256: %x\n\n", control, file, len(deb), sha256.Sum256([]byte(deb)))
}

func (d *debian) publish(suite, index string) {
	d.indexes[suite] = index
	d.write("repo/dists/"+suite+"/main/binary-amd64/Packages", index)
	d.write("repo/dists/"+suite+"/Release", fmt.Sprintf("Suite: %s\nComponents: main\nArchitectures: amd64\nDate: Mon, 01 Jan 2024 00:00:00 UTC\nSHA256:\n %x %d main/binary-amd64/Packages\n",
		suite, sha256.Sum256([]byte(index)), len(index)))
}

func (d *debian) offer(suite, pkg, more string, files ...string) (file string) {
	d.t.Helper()
	file, stanza := d.build(pkg, more, files...)
	d.publish(suite, d.indexes[suite]+stanza)
	return file
}

// has installs a package that the repository offers too.
func (d *debian) has(pkg, more string, files ...string) {
	d.t.Helper()
	d.sh(d.programs["dpkg"], "--install", d.offer("stable", pkg, more, files...))
}

func TestAptSecurityHoldsAndUndo(t *testing.T) {
	d := newDebian(t)
	for _, name := range []string{"nginx", "openssl", "vim", "linux-image", "linux-tools"} {
		d.has(name+" 1", "")
	}
	d.offer("stable-security", "nginx 2", "Depends: libnew")
	d.offer("stable", "libnew 1", "")
	d.offer("stable-security", "openssl 2", "")
	d.offer("stable", "openssl 3", "") // supersedes the security update
	d.offer("stable", "vim 2", "")
	d.offer("stable", "vim 3", "")
	d.offer("stable-security", "linux-image 2", "")
	d.offer("stable-security", "linux-tools 2", "Depends: linux-image (>= 2)")
	d.sh(d.programs["apt-mark"], "auto", "openssl")

	d.ok("patch.apply --security=true --hold=linux-i*", "libnew >1", "nginx 1>2 security", "openssl 1>3 security")
	d.says("Held back: linux-image.")
	d.says("Kept back too: linux-tools.")
	equal(t, d.sh(d.programs["apt-mark"], "showauto"), "libnew\nopenssl\n")
	d.ok("patch.apply vim=2 absent", "vim 1>2")
	d.says("absent is not installed here")
	d.waiting("linux-image 1>2 security", "linux-tools 1>2 security", "vim 2>3")

	d.ok("patch.undo 0001", "libnew 1>", "nginx 2>1", "openssl 3>1")
	equal(t, d.sh(d.programs["apt-mark"], "showauto"), "openssl\n")
	d.ok("patch.undo 0001")
	d.ok("patch.undo 9999")
	d.says("nothing to undo")

	d.sh(d.programs["apt-mark"], "hold", "nginx")
	d.ok("patch.apply --hold=linux-*,openssl", "vim 2>3")
	d.fails("patch.undo 0002", "vim has changed again since job 0002")
	d.ok("patch.undo", "vim 3>2")
	d.ok("patch.undo")
}

func TestAptUndoNeedsTheEarlierVersion(t *testing.T) {
	d := newDebian(t)
	d.has("nginx 1", "")
	d.publish("stable", "")
	d.offer("stable", "nginx 2", "")
	d.ok("patch.apply", "nginx 1>2")
	d.fails("patch.undo", "nginx=1 can no longer be had")
	d.sh("cp repo/pool/nginx_1_all.deb var/cache/apt/archives")
	d.ok("patch.undo", "nginx 2>1")
}

func TestAptAsksNothingAndKeepsConfiguration(t *testing.T) {
	d := newDebian(t)
	d.has("nginx 1", "", "DEBIAN/conffiles", "/etc/nginx.conf\n", "etc/nginx.conf", "first")
	d.write("/etc/nginx.conf", "the admin's")
	d.offer("stable", "nginx 2", "", "DEBIAN/conffiles", "/etc/nginx.conf\n", "etc/nginx.conf", "second", "DEBIAN/postinst",
		"#!/bin/sh\necho 'Go on?'; read a; read b </dev/tty\necho \"$DEBIAN_FRONTEND,$a,$b\" >\"$DPKG_ROOT/answers\"\n")
	d.ok("patch.apply --reboot=auto", "nginx 1>2")
	d.says("Go on?")
	equal(t, d.read("answers"), "noninteractive,,\n")
	equal(t, d.read("/etc/nginx.conf"), "the admin's")
	equal(t, d.reboots, nil)

	d.write("/run/reboot-required", "")
	d.ok("patch.apply")
	d.says("needs a reboot")
	equal(t, d.reboots, nil)
	d.ok("patch.apply --reboot=auto --notice=60")
	equal(t, d.reboots, []time.Duration{time.Minute})
}

func TestAptWaitsForItsLock(t *testing.T) {
	d := newDebian(t)
	d.has("nginx 1", "")
	d.offer("stable", "nginx 2", "", "DEBIAN/postinst", "#!/bin/sh\n")
	// An admin's dpkg is at work until its script has read a line.
	other, _ := d.build("other 1", "", "DEBIAN/postinst", "#!/bin/sh\necho at work; read line; exit 0\n")
	admin := d.shell(t.Context(), d.programs["dpkg"], "--install", other)
	input, err := admin.StdinPipe()
	check(t, err)
	admin.Stdout = d
	check(t, admin.Start())
	d.says("at work")

	patience := d.lockTimeout
	d.lockTimeout = time.Millisecond
	d.fails("patch.apply", fmt.Sprintf(`still locked: dpkg \(pid %d\) holds /var/lib/dpkg/lock`, admin.Process.Pid))
	d.lockTimeout = patience
	done := d.start(t.Context(), "patch.apply", nil)
	d.says("Waiting: dpkg")
	input.Close()
	check(t, admin.Wait())
	d.ends(done, "", "nginx 1>2")
}

func TestAptFinishesAnInterruptedDpkg(t *testing.T) {
	waittest.Long(t)
	for _, script := range []string{"preinst", "postinst"} {
		t.Run(script, func(t *testing.T) {
			d := newDebian(t)
			d.has("nginx 1", "")
			d.has("vim 1", "")
			d.offer("stable", "nginx 2", "", "DEBIAN/"+script, "#!/bin/sh\n[ -e \"$DPKG_ROOT/once\" ] && exit\ntouch \"$DPKG_ROOT/once\"; kill -9 $PPID\n")
			d.offer("stable", "vim 2", "")
			d.sh(`dpkg --root="$ROOT" --log=dpkg.log --force-script-chrootless --install repo/pool/nginx_2_all.deb || [ $? = 137 ]`)
			d.ok("patch.apply", "nginx 1>2", "vim 1>2")
			d.says("dpkg was interrupted")
			equal(t, d.sh(d.programs["dpkg-query"], "-Wf", "${db:Status-Abbrev}"), "ii ii ")
		})
	}
}

func TestAptFinishesItsTransactionWhenStopped(t *testing.T) {
	d := newDebian(t)
	d.has("nginx 1", "")
	check(t, unix.Mkfifo(d.path("gate"), 0o600))
	d.offer("stable", "nginx 2", "", "DEBIAN/postinst", `#!/bin/sh
		line="${WARREN_RUN:-unmarked} " pid=$$
		while [ $pid -gt 1 ]; do line="$line$pid "; read _ _ _ pid _ </proc/$pid/stat; done
		echo "$line" >"$DPKG_ROOT/lineage"; echo at work; read line <"$DPKG_ROOT/gate"; exit 0`)
	d.write("/run/reboot-required", "")
	ctx, cancel := context.WithCancel(t.Context())
	done := d.start(ctx, "patch.apply --reboot=auto", nil)
	d.says("at work")
	cancel()
	d.says("is left to finish")
	journal := d.read(journalDir + "/" + journalFile)
	// The runner finds what it kills by descent and by this variable.
	if lineage := d.read("lineage"); strings.Contains(lineage, fmt.Sprintf(" %d ", os.Getpid())) || !strings.HasPrefix(lineage, "unmarked ") {
		t.Errorf("the transaction is one of the job's processes: %s", lineage)
	}
	check(t, os.WriteFile(d.path("gate"), []byte("\n"), 0))
	d.ends(done, "stopped", "nginx 1>2")
	equal(t, d.sh(d.programs["dpkg-query"], "-Wf", "${db:Status-Abbrev}"), "ii ")

	// Had the machine gone down instead, the changes would be reported afterwards.
	d.write(journalDir+"/"+journalFile, journal)
	if _, err := (&run{host: d.host}).findEntryToUndo(); err == nil {
		t.Error("a run whose changes are not known can be undone")
	}
	d.ends(d.start(t.Context(), "patch.apply --reboot=auto", d.checkpoint), "interrupted", "nginx 1>2")
	equal(t, d.reboots, nil)
}

func TestAptReportsWhatItCouldNotDo(t *testing.T) {
	d := newDebian(t)
	for _, name := range []string{"nginx", "old", "vim"} {
		d.has(name+" 1", "")
	}
	d.offer("stable", "nginx 2", "Conflicts: old")
	d.offer("stable", "vim 2", "")
	sources := d.read("/etc/apt/sources.list")
	d.write("/etc/apt/sources.list", sources+"deb [trusted=yes] copy:"+d.path("gone")+" stable main\n")
	d.fails("patch.apply", "(?s)apt kept back nginx.*not all package lists were refreshed", "vim 1>2")
	d.write("/etc/apt/sources.list", sources)
	d.ok("patch.apply nginx", "nginx 1>2", "old 1>")

	d.offer("stable", "broken 1", "", "DEBIAN/postinst", "#!/bin/sh\nexit 1\n")
	d.fails("software.install broken", "apt-get failed", "broken >1")
	d.fails("software.install broken", "finish what dpkg had begun")
	d.ok("software.remove broken", "broken 1>")
}

func TestAptInstallsAndRemoves(t *testing.T) {
	d := newDebian(t)
	d.has("certs 1", "")
	d.has("warren 1", "Depends: certs")
	d.has("vital 1", "Essential: yes")
	d.has("linux-image-6.1.0-9 1", "")
	d.write("/proc/sys/kernel/osrelease", "6.1.0-9\n")
	d.offer("stable", "g++ 1", "Depends: lib\nProvides: compiler")
	d.offer("stable", "g++ 2", "Depends: lib\nProvides: compiler")
	d.offer("stable", "lib 1", "")
	d.offer("stable", "rival 1", "Conflicts: warren")

	d.fails("software.install compiler", "no package of its own that is named compiler")
	d.fails("software.install lib+", `no package of its own that is named lib\+`)
	d.fails("software.install l.b", "apt-get failed")
	d.fails("software.install rival", "cannot remove warren")
	d.ok("software.install g++ certs", "g++ >2", "lib >1")
	d.ok("software.install g++=1", "g++ 2>1")

	d.fails("software.remove certs", "would also remove warren")
	d.fails("software.remove lib", `would also remove g\+\+`)
	d.fails("software.remove vital", "apt-get failed")
	d.fails("software.remove linux-image-6.1.0-9", "running kernel")
	d.ok("software.remove g++ absent", "g++ 1>")

	delete(d.programs, "apt-get") // where all is as asked, it is not needed
	d.ok("software.remove g++")
	d.ok("software.install lib certs=1")
}
