package holder

import (
	"net"
	"os"
	"strings"
	"syscall"
	"testing"

	"warren/internal/testing/waittest"
)

func program(*testing.T) string { return "/proc/self/exe" }

// watch gives what waits for a process's exit.
func watch(t *testing.T, pid int) func() {
	return func() {
		t.Helper()
		waittest.Until(t, "the holder's exit", func() bool { return syscall.Kill(pid, 0) != nil })
	}
}

func otherEnds(*testing.T, *Dialer) map[string]func(*Conn, int) error {
	return map[string]func(*Conn, int) error{"terminated": func(_ *Conn, pid int) error { return syscall.Kill(pid, syscall.SIGTERM) }}
}

func checkPrivate(t *testing.T, d *Dialer) {
	t.Helper()
	if info, err := os.Stat(d.Socket); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("socket %v, %v", info, err)
	}
}

func TestOtherVersionIsLeftAlone(t *testing.T) {
	d := newDialer(t)
	fake, err := net.Listen("unix", d.Socket)
	if err != nil {
		t.Fatal(err)
	}
	defer fake.Close()
	go func() {
		if c, err := fake.Accept(); err == nil {
			_, _ = c.Write([]byte("\x00\x00\x00\x0fwarren holder 2"))
			c.Close()
		}
	}()
	if _, err := d.DialOrStart(waittest.Context(t)); err == nil || !strings.Contains(err.Error(), "holder 2") {
		t.Errorf("got %v", err)
	}
}
