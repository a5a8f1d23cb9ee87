package shell

import (
	"context"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"warren/internal/testing/needtest"
	"warren/internal/testing/waittest"
	"warren/session"
	"warren/session/account"
)

// usePAM gives the test's thread mounts of its own, in which su has the modules of stack,
// and /run and /var/log hold only empty login records.
func usePAM(t *testing.T, stack string) {
	t.Helper()
	needtest.Root(t)
	needtest.Programs(t, "su", "who")
	runtime.LockOSThread() // for good, so that no other test sees these mounts
	if err := unix.Unshare(unix.CLONE_NEWNS); err != nil {
		needtest.Missing(t, "mount namespaces")
	}
	if err := unix.Mount("", "/", "", unix.MS_REC|unix.MS_PRIVATE, ""); err != nil {
		t.Fatal(err)
	}
	for _, dir := range []string{"/etc/pam.d", "/run", "/var/log"} {
		if err := unix.Mount("test", dir, "tmpfs", 0, "mode=755"); err != nil {
			t.Fatal(err)
		}
	}

	putFile(t, "/etc/pam.d/su", stack+"\nauth sufficient pam_rootok.so\naccount required pam_permit.so\nsession required pam_permit.so\n")
	putFile(t, "/run/utmp", "")
	putFile(t, "/var/log/wtmp", "")
}

func putFile(t *testing.T, path, text string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o755); err != nil {
		t.Fatal(err)
	}
}

func pamUser(name string) runAs {
	id := map[string]uint32{"root": 0, "nobody": 65534}[name]
	return runAs{
		Account: account.Account{Name: name, UID: id, GID: id, Home: "/", Shell: "/bin/sh", Change: true},
		helper:  []string{"/proc/self/exe", "shell.test"},
	}
}

// runLogin runs a script to its end, and returns what the technician would see.
func runLogin(t *testing.T, as runAs, terminal bool, script string) (string, Exit) {
	t.Helper()
	p, err := startProcess(t.Context(), request{command: script, terminal: terminal, term: "xterm"}, as, ask(as.Name))
	if err != nil {
		t.Fatal(err)
	}
	defer p.closeFiles()

	exit, _ := p.wait()
	p.releaseResources()
	out, _ := io.ReadAll(p.stdout) // a terminal ends with an error
	return p.warnings + strings.ReplaceAll(string(out), "\r", ""), exit
}

func TestLoginGetsWhatPAMSets(t *testing.T) {
	usePAM(t, `session required pam_limits.so conf=/run/limits
session required pam_umask.so umask=077 nousergroups
session required pam_env.so conffile=/dev/null envfile=/run/environment
session required pam_exec.so stdout /bin/echo a greeting`)
	putFile(t, "/run/limits", "nobody soft nofile 77\nnobody hard nofile 88\nnobody - as 200000\nnobody - priority 19\nnobody - nonewprivs 1\n")
	putFile(t, "/run/environment", "FROM_PAM=yes\n")
	const script = `echo $(ulimit -Sn; ulimit -Hn; ulimit -v; nice; umask; id -u; id -G) $FROM_PAM
		grep -E 'CapPrm|NoNewPrivs' /proc/self/status; for n in 3 4 5 6 7 8 9; do test -e /proc/$$/fd/$n && echo $n; done`

	for _, terminal := range []bool{false, true} {
		got, _ := runLogin(t, pamUser("nobody"), terminal, script)
		if want := "77 88 200000 19 0077 65534 65534 yes\nCapPrm:\t0000000000000000\nNoNewPrivs:\t1\n"; got != want {
			t.Errorf("terminal %v: got %q, want %q", terminal, got, want)
		}
	}
}

func TestLoginIsRecordedUntilItEnds(t *testing.T) {
	closed := filepath.Join(t.TempDir(), "closed")
	usePAM(t, "session required pam_exec.so type=close_session /bin/touch "+closed)

	got, _ := runLogin(t, pamUser("nobody"), true, "who -m")
	if !strings.HasPrefix(got, "nobody") || !strings.HasSuffix(got, "(warren/tess)\n") {
		t.Errorf("who says %q", got)
	}
	if left := must(exec.Command("who", "/run/utmp").Output()); len(left) > 0 {
		t.Errorf("after the end, who says %q", left)
	}
	if history := must(exec.Command("who", "/var/log/wtmp").Output()); strings.Count(string(history), "(warren/tess)") != 1 {
		t.Errorf("wtmp has %q", history)
	}
	waittest.Until(t, "PAM closes the session", func() bool { return fileExists(closed) })
}

func TestLoginKeepsExitCodes(t *testing.T) {
	usePAM(t, "")
	for script, want := range map[string]Exit{"exit 143": {Code: 143}, "kill $$": {Code: 143, Signal: "TERM"}} {
		if out, got := runLogin(t, pamUser("nobody"), true, script); got != want || out != "" {
			t.Errorf("%s: got %+v and %q", script, got, out)
		}
	}

	for program, want := range map[string]int{"/run/missing": 127, "/etc/passwd": 126} {
		_, err := startProcess(t.Context(), request{argv: []string{program}}, pamUser("nobody"), ask("nobody"))
		if failed, ok := errors.AsType[*startError](err); !ok || failed.code != want {
			t.Errorf("%s: got %v, want code %d", program, err, want)
		}
	}
}

func TestBrokenPAMAdmitsOnlyRoot(t *testing.T) {
	for name, stack := range map[string]string{
		"a missing module": "session required pam_missing.so",
		"a question":       "auth requisite pam_exec.so expose_authtok /bin/false",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			usePAM(t, stack)
			_, err := startProcess(t.Context(), request{command: "true", terminal: true}, pamUser("nobody"), ask("nobody"))
			if end, ok := errors.AsType[*session.EndError](err); !ok || !strings.Contains(end.Reason, "su: ") {
				t.Errorf("got %v, want su's reason", err)
			}

			if got, _ := runLogin(t, pamUser("root"), true, "id -u"); !strings.Contains(got, session.ReasonNoPAM) || !strings.HasSuffix(got, "\n0\n") {
				t.Errorf("root's terminal shows %q", got)
			}
			if got, _ := runLogin(t, pamUser("root"), false, "id -u"); got != "0\n" {
				t.Errorf("root's command shows %q", got)
			}
		})
	}
}

func TestEndedSessionStartsNoLogin(t *testing.T) {
	usePAM(t, "")
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := startProcess(ctx, request{command: "true", terminal: true}, pamUser("root"), ask("root")); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v", err)
	}
}

func TestMissingHomeIsNamed(t *testing.T) {
	as := runAs{Account: account.Account{Name: "kim", Home: "/nonexistent/kim", Shell: "/bin/sh"}}
	if got, _ := runLogin(t, as, true, "true"); !strings.Contains(got, `"/nonexistent/kim" does not exist`) {
		t.Errorf("got %q", got)
	}
}

func TestClosedHomeIsNamed(t *testing.T) {
	usePAM(t, "")
	as := pamUser("nobody")
	as.Home = "/run/closed"
	if err := os.Mkdir(as.Home, 0o700); err != nil {
		t.Fatal(err)
	}
	if got, _ := runLogin(t, as, true, "pwd"); !strings.Contains(got, `"/run/closed" cannot be entered`) || !strings.HasSuffix(got, "\n/\n") {
		t.Errorf("got %q", got)
	}
}

func TestRootLogsInAlthoughAFakeHelperDiesOrHangs(t *testing.T) {
	t.Parallel()
	usePAM(t, "")
	for script, reason := range map[string]string{"dd bs=1M count=1 <&3 >/dev/null 2>&1": "ended early", "exec sleep 60": "did not start in time"} {
		as := pamUser("root")
		as.helper = []string{"/bin/sh", "sh", "-c", script}
		if got, _ := runLogin(t, as, true, "id -u"); !strings.Contains(got, reason) || !strings.HasSuffix(got, "\n0\n") {
			t.Errorf("%s: root's terminal shows %q", script, got)
		}
	}
}
