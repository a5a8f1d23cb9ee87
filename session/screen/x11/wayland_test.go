//go:build linux

package x11

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"warren/internal/testing/needtest"
	"warren/internal/testing/waittest"
	"warren/session/screen"
	"warren/session/screen/words"
)

// TestWaylandIsNamed: the X server beside a real Wayland session, Debian's Weston without
// a screen, shows nothing of it, and is refused with a sentence that says so.
func TestWaylandIsNamed(t *testing.T) {
	needtest.Programs(t, "weston", "Xwayland")
	root := t.TempDir()
	runtime := filepath.Join(root, "run/user/1000")
	if err := os.MkdirAll(runtime, 0o700); err != nil {
		t.Fatal(err)
	}
	log := filepath.Join(root, "weston.log")
	cmd := exec.Command("weston", "--backend=headless-backend.so", "--xwayland", "--no-config", "--idle-time=0", "--socket=wayland-7", "--log="+log)
	cmd.Env = append(os.Environ(), "XDG_RUNTIME_DIR="+runtime, "WAYLAND_DISPLAY=", "DISPLAY=")
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = cmd.Process.Signal(os.Interrupt) // it removes its sockets
		_ = cmd.Wait()
	})
	said := func() string { b, _ := os.ReadFile(log); return string(b) }
	display := regexp.MustCompile(`listening on display (:\d+)`)
	waittest.Until(t, "the session listens", func() bool {
		if strings.Contains(said(), "failed to bind") { // to a socket that root's X server left behind
			needtest.Root(t)
		}
		_, err := os.Stat(filepath.Join(runtime, "wayland-7"))
		return err == nil && display.MatchString(said())
	})
	says := func(err error) {
		t.Helper()
		var no *screen.Unavailable
		if !errors.As(err, &no) || no.Said.Code != words.Wayland {
			t.Errorf("%v, want: %s", err, words.Wayland.Say())
		}
	}
	name := display.FindStringSubmatch(said())[1]
	var err error
	waittest.Until(t, "the server in it answers", func() bool { // Weston starts it with the first who asks
		var d *Display
		if d, err = openDisplay(t.Context(), endpoint{name: name, socket: fmt.Sprintf("%s/X%s", socketDir, name[1:])}); err == nil {
			_ = d.Close()
		}
		return !errors.Is(err, unix.EAGAIN) && !errors.Is(err, os.ErrDeadlineExceeded)
	})
	says(err)
}
