package script

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	jobv1 "warren/api/warren/job/v1"
	"warren/internal/testing/needtest"
)

// privateRoot is a folder that a starter script takes for the whole machine. Of this
// machine it has the programs, read-only, and neither its network nor its processes.
// Package and service managers are fakes that write their arguments to /calls.
type privateRoot struct {
	t   *testing.T
	dir string
}

const enterRoot = `set -e
for d in usr bin sbin lib lib64; do
	if [ -L /$d ]; then ln -sfn "$(readlink /$d)" $d
	elif [ -d /$d ]; then mkdir -p $d; mount --bind -o ro /$d $d
	fi
done
mount --bind share usr/share
mount --bind /dev/null dev/null
mount -t proc -o ro proc proc
exec chroot . /bin/sh /script`

func inNamespaces(t *testing.T, line string) *exec.Cmd {
	return exec.CommandContext(t.Context(), "unshare", "--mount", "--net", "--pid", "--kill-child", "sh", "-c", line)
}

func newPrivateRoot(t *testing.T) privateRoot {
	t.Parallel()
	needtest.Root(t)
	r := privateRoot{t, t.TempDir()}
	if out, err := inNamespaces(t, "mount -t proc proc '"+r.dir+"'").CombinedOutput(); err != nil {
		t.Skipf("this machine lets nobody make namespaces: %v: %s", err, out)
	}
	for _, name := range []string{"dev/null", "calls", "proc/.keep", "tmp/.keep", "var/tmp/.keep"} {
		r.write(name, "")
	}
	r.write("etc/passwd", "root:x:0:0::/:/bin/sh\nanna:x:1000:1000::/:/bin/sh\n")
	r.write("etc/shadow", "root:*:1::::::\nanna:*:1::::::\n")
	r.write("share/zoneinfo/Europe/Berlin", "TZif2 of a fake zone")
	for _, name := range []string{"apt-get", "dnf", "zypper", "journalctl", "systemctl", "timedatectl", "service", "rc-service", "dmesg", "sleep"} {
		r.fake(name, "")
	}
	return r
}

func (r privateRoot) path(name string) string { return filepath.Join(r.dir, name) }

func (r privateRoot) write(name, text string) {
	r.t.Helper()
	_ = os.MkdirAll(filepath.Dir(r.path(name)), 0o755) // writing tells
	if err := os.WriteFile(r.path(name), []byte(text), 0o755); err != nil {
		r.t.Fatal(err)
	}
}

func (r privateRoot) read(name string) string {
	text, _ := os.ReadFile(r.path(name))
	return string(text)
}

func (r privateRoot) fake(name, body string) {
	r.write("fake/"+name, "#!/bin/sh\necho "+name+" \"$@\" >>/calls\n"+body)
}

// run checks a starter script as one of its own tests would, and gives its standard output.
func (r privateRoot) run(name string, test *jobv1.ScriptTest) string {
	r.t.Helper()
	work, secrets, err := BindTest(Starter(name), test)
	if err != nil {
		r.t.Fatal(err)
	}
	r.write("script", string(work.GetScript().GetText()))
	var stdout, stderr bytes.Buffer
	cmd := inNamespaces(r.t, enterRoot)
	cmd.Dir = r.dir
	cmd.Stdout = &stdout
	cmd.Stderr = &stderr
	cmd.Env = []string{"PATH=/fake:/usr/sbin:/usr/bin:/sbin:/bin", "WARREN_DEVICE=web"}
	for _, variables := range []map[string]string{work.GetParameters(), secrets} {
		for name, value := range variables {
			cmd.Env = append(cmd.Env, name+"="+value)
		}
	}
	_ = cmd.Run() // the exit code tells
	why := FailureReason(test, &jobv1.Result{Exit: new(int32(cmd.ProcessState.ExitCode())), Stdout: stdout.Bytes(), Stderr: stderr.Bytes()})
	for _, secret := range secrets {
		if strings.Contains(stdout.String()+stderr.String()+r.read("calls"), secret) {
			why = "it shows its secret"
		}
	}
	if why != "" {
		r.t.Fatalf("%s %v: %s\n%s%s", name, test.GetParameters(), why, &stdout, &stderr)
	}
	return stdout.String()
}

func expecting(exit int32, pairs ...string) *jobv1.ScriptTest {
	test := &jobv1.ScriptTest{Exit: exit, Parameters: map[string]string{}}
	for _, pair := range pairs {
		name, value, _ := strings.Cut(pair, "=")
		test.Parameters[name] = value
	}
	return test
}

func (r privateRoot) called(want string) {
	r.t.Helper()
	if got := r.read("calls"); !strings.Contains(got, want) || want == "" && got != "" {
		r.t.Errorf("called %q, want %q", got, want)
	}
	r.write("calls", "")
}

func TestStartersPassTheirOwnTests(t *testing.T) {
	r := newPrivateRoot(t)
	for _, s := range Starters() {
		for _, test := range s.GetTests() {
			if s.GetSystem() == Linux { // the others are in TestWindowsStartersPassTheirOwnTests
				r.run(s.GetName(), test)
			}
		}
	}
	r.called("")
}

func TestFreeDiskSpace(t *testing.T) {
	r := newPrivateRoot(t)
	logs := []string{"var/log/syslog.2.gz", "var/log/a b/x.log.1", "var/log/messages-20200131"}
	kept := []string{"var/log/syslog", "var/log/audit/audit.log.1", "home/old.gz", "tmp/.X0-lock"}
	temporary := []string{"tmp/old", "var/tmp/a/old"}
	for _, names := range [][]string{logs, kept, temporary} {
		for _, name := range names {
			r.write(name, "x")
			if long := time.Now().AddDate(0, 0, -20); os.Chtimes(r.path(name), long, long) != nil {
				t.Fatal(name)
			}
		}
	}
	kept = append(kept, "var/log/syslog.1", "tmp/new")
	r.write("var/log/syslog.1", "x")
	r.write("tmp/new", "x")
	if err := os.Symlink("/home", r.path("tmp/link")); err != nil {
		t.Fatal(err)
	}
	exist := func(names []string, want bool) {
		t.Helper()
		for _, name := range names {
			if _, err := os.Stat(r.path(name)); (err == nil) != want {
				t.Errorf("%s exists: %t", name, !want)
			}
		}
	}
	r.run("free-disk-space", expecting(0, "DRY_RUN=yes"))
	r.called("")
	r.run("free-disk-space", expecting(0, "DAYS=30"))
	exist(logs, true)
	if out := r.run("free-disk-space", expecting(0)); !strings.Contains(out, "Deleted 3 files in /var/log") {
		t.Error(out)
	}
	r.called("apt-get clean\ndnf clean packages\nzypper --non-interactive clean\njournalctl --quiet --vacuum-time=14d")
	exist(logs, false)
	exist(temporary, true) // by their ctime they were copied here today

	r.fake("find", `echo "find: '/tmp/gone': No such file or directory" >&2; exit 1`)
	r.run("free-disk-space", expecting(0))
	r.fake("find", `echo "find: cannot delete '/tmp/x': Read-only file system" >&2; exit 1`)
	r.run("free-disk-space", expecting(1))

	// Nothing can set a ctime, so this find looks at the mtime in its place.
	r.fake("find", `for a; do shift; [ "$a" = -ctime ] && a=-mtime; set -- "$@" "$a"; done; exec /usr/bin/find "$@"`)
	r.fake("apt-get", "exit 100")
	r.run("free-disk-space", expecting(1))
	exist(temporary, false)
	exist(kept, true)
}

func TestRestartService(t *testing.T) {
	r := newPrivateRoot(t)
	r.write("etc/init.d/cron", "")
	r.run("restart-service", expecting(0, "SERVICE=cron", "DRY_RUN=yes"))
	r.run("restart-service", expecting(2, "SERVICE=--all"))
	r.called("")
	r.run("restart-service", expecting(0, "SERVICE=cron"))
	r.called("service cron restart\nsleep 1\nservice cron status")
	r.write("run/openrc/.keep", "")
	r.run("restart-service", expecting(0, "SERVICE=cron"))
	r.called("rc-service cron restart")

	r.write("run/systemd/system/.keep", "")
	r.fake("systemctl", `case "$*" in show*target.service) echo LoadState=not-found ;; is-active*crashes.service) exit 3 ;; esac`)
	r.run("restart-service", expecting(0, "SERVICE=nginx.service"))
	r.called("restart -- nginx.service")
	r.run("restart-service", expecting(1, "SERVICE=reboot.target"))
	r.run("restart-service", expecting(1, "SERVICE=crashes"))
}

func TestCollectBundle(t *testing.T) {
	r := newPrivateRoot(t)
	r.fake("journalctl", `echo "journal $*"`)
	archive := r.path(strings.TrimSpace(r.run("collect-bundle", expecting(0, "HOURS=2"))))
	out, err := exec.CommandContext(t.Context(), "tar", "-xzOf", archive, "bundle/journal.txt", "bundle/memory.txt").CombinedOutput()
	if err != nil || !strings.Contains(string(out), "--since -2h") || !strings.Contains(string(out), "MemTotal") {
		t.Fatalf("%v: %s", err, out)
	}
	info, _ := os.Stat(archive)
	if left, _ := os.ReadDir(filepath.Dir(archive)); len(left) != 1 || info.Mode().Perm() != 0o600 {
		t.Errorf("it left %v with mode %s", left, info.Mode())
	}
}

func TestRotatePassword(t *testing.T) {
	r := newPrivateRoot(t)
	r.write("etc/pam.d/chpasswd", "password required pam_unix.so sha512\n")
	before := r.read("etc/shadow")
	r.run("rotate-password", expecting(2, "ACCOUNT=anna", "PASSWORD=sesame\nroot:sesame"))
	r.run("rotate-password", expecting(1, "ACCOUNT=ann.", "PASSWORD=sesame"))
	r.run("rotate-password", expecting(0, "ACCOUNT=anna", "PASSWORD=sesame", "DRY_RUN=yes"))
	if r.read("etc/shadow") != before {
		t.Fatal(r.read("etc/shadow"))
	}
	const password = `sé:sa me\n%s$x`
	r.run("rotate-password", expecting(0, "ACCOUNT=anna", "PASSWORD="+password))
	if shadow := r.read("etc/shadow"); !strings.HasPrefix(shadow, "root:*:1::::::\nanna:$6$") {
		t.Error(shadow)
	}
	r.fake("chpasswd", "cat >/given; env >>/calls; exit 1")
	r.run("rotate-password", expecting(1, "ACCOUNT=anna", "PASSWORD="+password))
	if given := r.read("given"); given != "anna:"+password+"\n" {
		t.Errorf("chpasswd read %q", given)
	}
}

func TestSetTimeZone(t *testing.T) {
	r := newPrivateRoot(t)
	r.write("etc/timezone", "UTC\n")
	r.run("set-time-zone", expecting(1, "ZONE=Europe"))
	r.run("set-time-zone", expecting(0, "ZONE=Europe/Berlin", "DRY_RUN=yes"))
	if r.read("etc/timezone") != "UTC\n" {
		t.Error("a dry run has set it")
	}
	r.run("set-time-zone", expecting(0, "ZONE=Europe/Berlin"))
	if link, _ := os.Readlink(r.path("etc/localtime")); link != "/usr/share/zoneinfo/Europe/Berlin" || r.read("etc/timezone") != "Europe/Berlin\n" {
		t.Error(link, r.read("etc/timezone"))
	}
	r.write("run/systemd/system/.keep", "")
	r.run("set-time-zone", expecting(0, "ZONE=Europe/Berlin"))
	r.called("set-timezone Europe/Berlin")
	r.write("share/zoneinfo/tzdata.zi", "Z Europe/Berlin 0:53:28 - LMT 1893 Ap\nL Europe/Berlin Atlantic/Jan_Mayen\n")
	if said := r.run("set-time-zone", expecting(0, "ZONE=Atlantic/Jan_Mayen", "DRY_RUN=yes")); said != "Would set the time zone to Europe/Berlin.\n" {
		t.Error(said)
	}
}
