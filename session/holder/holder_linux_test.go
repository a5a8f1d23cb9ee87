package holder

import (
	"bytes"
	"context"
	"errors"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"warren/scripts/waittest"
)

func TestMain(m *testing.M) {
	if code, ours := RunHelper(os.Args, echo); ours {
		os.Exit(code)
	}
	m.Run()
}

// echo says its process ID, and then repeats what it is sent.
func echo(_ context.Context, c *Conn) {
	defer c.Close()
	for message, err := []byte(strconv.Itoa(os.Getpid())), error(nil); err == nil; message, err = c.Receive() {
		c.Send(message)
	}
}

func newDialer(t *testing.T) *Dialer {
	return &Dialer{Socket: filepath.Join(t.TempDir(), "s"), Helper: []string{"/proc/self/exe", "holder.test"}}
}

func connect(t *testing.T, d *Dialer) (*Conn, int) {
	t.Helper()
	c, err := d.DialOrStart(waittest.Context(t))
	if err != nil {
		t.Fatal(err)
	}
	said, _ := c.Receive()
	pid, err := strconv.Atoi(string(said))
	if err != nil {
		t.Fatal(err)
	}
	return c, pid
}

func awaitExit(t *testing.T, pid int) {
	t.Helper()
	waittest.Until(t, "the holder's exit", func() bool { return syscall.Kill(pid, 0) != nil })
}

func TestLifetime(t *testing.T) {
	d := newDialer(t)
	for name, end := range map[string]func(*Conn, int) error{
		"idle":           func(c *Conn, _ int) error { return c.Close() },
		"socket removed": func(*Conn, int) error { return os.Remove(d.Socket) },
		"terminated":     func(_ *Conn, pid int) error { return syscall.Kill(pid, syscall.SIGTERM) },
		"killed":         func(_ *Conn, pid int) error { return syscall.Kill(pid, syscall.SIGKILL) },
	} {
		for range 2 { // the second starts from what the first has left
			c, pid := connect(t, d)
			second, same := connect(t, d)
			second.Close()
			if info, err := os.Stat(d.Socket); same != pid || err != nil || info.Mode().Perm() != 0o600 {
				t.Errorf("%s: holders %d and %d, socket %v, %v", name, pid, same, info, err)
			}
			if err := end(c, pid); err != nil {
				t.Fatal(err)
			}
			awaitExit(t, pid)
			c.Close()
			if _, err := d.Dial(t.Context()); !errors.Is(err, ErrNotRunning) {
				t.Errorf("%s: %v", name, err)
			}
		}
	}
}

func TestBacklogAndLimit(t *testing.T) {
	c, pid := connect(t, newDialer(t))
	defer awaitExit(t, pid)
	defer c.Close()
	message := func(i int) []byte { return bytes.Repeat([]byte{byte(i)}, i*100) }
	for i := range 200 {
		c.Send(message(i))
	}
	for i := range 200 {
		if got, err := c.Receive(); err != nil || !bytes.Equal(got, message(i)) {
			t.Fatalf("message %d: %d bytes, %v", i, len(got), err)
		}
	}
	c.Send(make([]byte, maxMessage+1))
	if _, err := c.Receive(); err == nil {
		t.Error("a message beyond the limit was taken")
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
