package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"warren/internal/testing/needtest"
	"warren/internal/testing/waittest"
)

// systemd is one in name only, which notes what it is asked.
type systemd struct {
	dir string
	t   *testing.T
}

func newSystemd(t *testing.T) systemd {
	t.Helper()
	needtest.Root(t)
	if exec.CommandContext(t.Context(), "unshare", "--mount", "true").Run() != nil {
		t.Skip("this machine lets nobody make mount namespaces")
	}
	s := systemd{t.TempDir(), t}
	s.program("systemctl", `case "$1" in
is-enabled) echo "${ENABLED:-enabled}"; exit ;;
is-active) [ "$3" = "${ACTIVE:-}" ]; exit ;;
is-failed) [ "$3" = "${FAILED:-}" ]; exit ;;
show) echo "${MAIN:-0}"; exit ;;
esac
echo "$@" >>`+s.log()+`
[ "${ENABLED:-enabled}" = enabled ] || { echo "Unit warren.service is masked." >&2; exit 1; }`)
	s.program("systemd-run", `while [ "${1#--}" != "$1" ]; do shift; done
setsid "$@" </dev/null >/dev/null 2>&1 &`)
	return s
}

func (s systemd) log() string { return filepath.Join(s.dir, "asked") }

func (s systemd) program(name, text string) {
	s.t.Helper()
	if err := os.WriteFile(filepath.Join(s.dir, name), []byte("#!/bin/sh\n"+text+"\n"), 0o700); err != nil {
		s.t.Fatal(err)
	}
}

// run runs a package's script on a machine that systemd has booted.
func (s systemd) run(script string, environment []string, args ...string) (said string) {
	s.t.Helper()
	text, err := scriptOf(script)
	if err != nil {
		s.t.Fatal(err)
	}
	path := filepath.Join(s.dir, script)
	if err := os.WriteFile(path, text, 0o600); err != nil {
		s.t.Fatal(err)
	}
	const booted = `mount -t tmpfs none /run && mkdir -p /run/systemd/system &&
{ [ ! -d /var/lib/warren ] || mount -t tmpfs none /var/lib/warren; } && exec sh "$0" "$@"`
	cmd := exec.CommandContext(s.t.Context(), "unshare", append([]string{"--mount", "sh", "-c", booted, path}, args...)...)
	cmd.Env = append(append(os.Environ(), "PATH="+s.dir+":"+os.Getenv("PATH")), environment...)
	out, err := cmd.CombinedOutput()
	if err != nil {
		s.t.Errorf("%s %v: %v\n%s", script, args, err, out)
	}
	return string(out)
}

func (s systemd) asked() string {
	text, _ := os.ReadFile(s.log())
	return string(text)
}

// TestMaskedServiceInstalls: that an administrator wants no service is no reason
// for a package that stays half installed.
func TestMaskedServiceInstalls(t *testing.T) {
	for _, args := range [][]string{{"configure", ""}, {"configure", "1.0"}, {"1"}, {"2"}} {
		s := newSystemd(t)
		if said := s.run("postinstall", []string{"ENABLED=masked"}, args...); !strings.Contains(said, "systemctl unmask warren") {
			t.Errorf("%v says %q", args, said)
		}
		if asked := s.asked(); asked != "daemon-reload\n" {
			t.Errorf("%v asks for %q", args, asked)
		}
		s.run("preremove", []string{"ENABLED=masked"}, "remove")
	}
}

// TestRestartWaitsForPackageManagers: the one that runs the script may run in a
// terminal of the node that is to restart.
func TestRestartWaitsForPackageManagers(t *testing.T) {
	for _, path := range []string{"dpkg/lock", "dpkg/lock-frontend", "rpm/.rpm.lock", "dnf/rpmtransaction.lock"} {
		t.Run(path, func(t *testing.T) {
			t.Parallel()
			s := newSystemd(t)
			lock := filepath.Join(s.dir, path)
			if err := os.Mkdir(filepath.Dir(lock), 0o700); err != nil {
				t.Fatal(err)
			}
			f, err := os.Create(lock)
			if err != nil {
				t.Fatal(err)
			}
			defer f.Close()
			if err := syscall.FcntlFlock(f.Fd(), syscall.F_SETLK, &syscall.Flock_t{Type: syscall.F_WRLCK}); err != nil {
				t.Fatal(err)
			}
			s.run("postinstall", []string{"ACTIVE=warren.service"}, "configure", "1.0")
			time.Sleep(6 * time.Second) // twice what it waits where no package manager is at work
			if asked := s.asked(); strings.Contains(asked, "restart") {
				t.Fatalf("while packages are installed it asks for %q", asked)
			}
			f.Close() // gives up the lock
			for deadline := time.Now().Add(waittest.Patience); !strings.Contains(s.asked(), "try-restart warren.service"); time.Sleep(100 * time.Millisecond) {
				if time.Now().After(deadline) {
					t.Fatalf("afterwards it asks for %q", s.asked())
				}
			}
		})
	}
}

// TestRemovedFromItsOwnTerminal: the node stops at once, but where the package
// manager would end with it.
func TestRemovedFromItsOwnTerminal(t *testing.T) {
	s := newSystemd(t)
	s.run("preremove", nil, "upgrade")
	if asked := s.asked(); asked != "" {
		t.Errorf("an upgrade asks for %q", asked)
	}
	s.run("preremove", []string{"MAIN=1000000000"}, "remove")
	if asked := s.asked(); !strings.Contains(asked, "stop warren.service") {
		t.Errorf("removed from elsewhere it asks for %q", asked)
	}
	s = newSystemd(t)
	said := s.run("preremove", []string{fmt.Sprint("MAIN=", os.Getpid())}, "remove")
	if asked := s.asked(); strings.Contains(asked, "stop") || !strings.Contains(said, "stops in a moment") {
		t.Errorf("removed from within it says %q and asks for %q", said, asked)
	}
}

// TestInviteInEnvironment has a fake warren, which notes its arguments. A link that is refused
// leaves the package installed.
func TestInviteInEnvironment(t *testing.T) {
	s := newSystemd(t)
	s.program("warren", `printf '[%s]' "$@" >>`+s.log()+`; exit "${CODE:-0}"`)
	environment := []string{"WARREN_INVITE=warren://join#w1.x y", "WARREN_PROXY=proxy:3128"}
	s.run("postinstall", environment, "1")
	if want := "[join][--unattended][--name][][--proxy][proxy:3128][--][warren://join#w1.x y]"; !strings.Contains(s.asked(), want) {
		t.Errorf("it runs %q, want %q", s.asked(), want)
	}
	if said := s.run("postinstall", append(environment, "CODE=3"), "1"); !strings.Contains(said, "this machine has not joined") {
		t.Errorf("after a refusal it says %q", said)
	}
}
