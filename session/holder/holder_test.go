//go:build linux || windows

package holder

import (
	"bytes"
	"context"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"strconv"
	"testing"

	"warren/internal/testing/waittest"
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
	return &Dialer{Socket: filepath.Join(t.TempDir(), "s"), Helper: []string{program(t), "holder.test"}}
}

func connected(t *testing.T, d *Dialer) (*Conn, int) {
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

func TestLifetime(t *testing.T) {
	d := newDialer(t)
	ends := map[string]func(*Conn, int) error{
		"idle":           func(c *Conn, _ int) error { return c.Close() },
		"socket removed": func(*Conn, int) error { return os.Remove(d.Socket) },
		"killed": func(_ *Conn, pid int) error {
			p, err := os.FindProcess(pid)
			if err != nil {
				return err
			}
			return errors.Join(p.Kill(), p.Release())
		},
	}
	maps.Copy(ends, otherEnds(t, d))
	for name, end := range ends {
		for range 2 { // the second starts from what the first has left
			c, pid := connected(t, d)
			second, same := connected(t, d)
			second.Close()
			if same != pid {
				t.Errorf("%s: holders %d and %d", name, pid, same)
			}
			checkPrivate(t, d)
			awaitExit := watch(t, pid)
			if err := end(c, pid); err != nil {
				t.Fatal(err)
			}
			awaitExit()
			c.Close()
			if _, err := d.Dial(t.Context()); !errors.Is(err, ErrNotRunning) {
				t.Errorf("%s: %v", name, err)
			}
		}
	}
}

func TestBacklogAndLimit(t *testing.T) {
	c, pid := connected(t, newDialer(t))
	defer watch(t, pid)()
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
