package holder

import (
	"crypto/rand"
	"errors"
	"os"
	"strconv"
	"strings"
	"testing"

	"golang.org/x/sys/windows"

	"warren/internal/testing/waittest"
	"warren/session/account"
	"warren/session/namedpipe"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func program(*testing.T) string { return must(os.Executable()) }

// exited gives what tells whether a process has exited.
func exited(t *testing.T, pid int) func() bool {
	process := must(windows.OpenProcess(windows.SYNCHRONIZE, false, uint32(pid)))
	t.Cleanup(func() { _ = windows.CloseHandle(process) })
	return func() bool { return must(windows.WaitForSingleObject(process, 0)) == windows.WAIT_OBJECT_0 }
}

// watch gives what waits for a process's exit.
func watch(t *testing.T, pid int) func() {
	gone := exited(t, pid)
	return func() {
		t.Helper()
		waittest.Until(t, "the holder's exit", gone)
	}
}

func otherEnds(t *testing.T, d *Dialer) map[string]func(*Conn, int) error {
	return map[string]func(*Conn, int) error{
		"socket replaced": func(*Conn, int) error { return os.WriteFile(d.Socket, []byte(rand.Text()), 0o600) },
		"socket damaged":  func(*Conn, int) error { return os.WriteFile(d.Socket, []byte(`..\..\..\C:\x`), 0o600) },
		"End": func(_ *Conn, pid int) error {
			gone := exited(t, pid)
			if err := End(t.Context(), d.Socket); err != nil || !gone() {
				return errors.Join(errors.New("End has returned before the holder's exit"), err)
			}
			return End(t.Context(), d.Socket)
		},
	}
}

// checkPrivate reads the pipe's access list, which names its owner and nobody else.
func checkPrivate(t *testing.T, d *Dialer) {
	t.Helper()
	p := must(pipeAt(d.Socket))
	c := must(p.dial(t.Context()))
	defer c.Close()
	sd := must(windows.GetSecurityInfo(windows.Handle(c.Fd()), windows.SE_KERNEL_OBJECT, windows.DACL_SECURITY_INFORMATION))
	owner := strings.TrimPrefix(must(windows.SecurityDescriptorFromString("O:"+p.owner.String())).String(), "O:")
	if list := sd.String(); strings.Count(list, "(") != 1 || !strings.HasSuffix(list, ";"+owner+")") {
		t.Errorf("the pipe of %s has the access list %s", owner, list)
	}
}

func TestAStrangersPipeIsNoHolder(t *testing.T) {
	d := newDialer(t)
	if err := os.WriteFile(d.Socket, []byte(rand.Text()), 0o600); err != nil {
		t.Fatal(err)
	}
	fake, err := namedpipe.Listen(must(pipeAt(d.Socket)).name, must(windows.SecurityDescriptorFromString("O:S-1-5-21-1-2-3-1001D:P(A;;FA;;;WD)")))
	if errors.Is(err, windows.ERROR_INVALID_OWNER) {
		t.Skip("this user may not give a pipe away")
	}
	if err != nil {
		t.Fatal(err)
	}
	if _, err := d.Dial(waittest.Context(t)); !errors.Is(err, ErrNotRunning) {
		t.Errorf("got %v", err)
	}
	_ = fake.Close()
}

func TestHolderOfANodeThatNeverConnectsExits(t *testing.T) {
	d := newDialer(t)
	input, theirInput, err := account.InputPipe()
	if err != nil {
		t.Fatal(err)
	}
	null := must(os.OpenFile(os.DevNull, os.O_RDWR, 0))
	err = errors.Join(os.WriteFile(d.Socket, []byte(rand.Text()), 0o600), d.startHolder(theirInput, null), theirInput.Close(), null.Close())
	if err != nil {
		t.Fatal(err)
	}
	var c *Conn
	waittest.Until(t, "the holder's answer", func() bool {
		c, err = d.Dial(t.Context())
		return err == nil
	})
	awaitExit := watch(t, must(strconv.Atoi(string(must(c.Receive())))))
	_, _ = c.Close(), input.Close()
	awaitExit()
}

func TestFailedStartLeavesNoSocket(t *testing.T) {
	d := newDialer(t)
	d.Helper[0] += ".missing"
	_, err := d.DialOrStart(waittest.Context(t))
	if _, left := os.Stat(d.Socket); err == nil || left == nil {
		t.Errorf("got %v; the socket: %v", err, left)
	}
}
