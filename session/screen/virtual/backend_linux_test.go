package virtual

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"image"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"warren/internal/testing/needtest"
	"warren/internal/testing/waittest"
	"warren/session/screen"
	"warren/session/screen/words"
	"warren/session/screen/x11"
)

// bare is a machine without a display of its own.
type bare struct{ real screen.Backend }

func (b bare) Open(ctx context.Context, want screen.Want) (screen.Display, error) {
	if want.Display == "" {
		return nil, &screen.Unavailable{Said: words.NoServer.Say()}
	}
	return b.real.Open(ctx, want)
}

// newBackend makes displays as whoever runs the tests, and for root as a user that
// every Debian has.
func newBackend(t *testing.T) *Backend {
	name := "games"
	if me, err := user.Current(); err == nil && me.Uid != "0" {
		name = me.Username
	}
	k := New(Config{Inner: bare{x11.New(x11.Config{})}, User: name})
	t.Cleanup(func() { k.Close() })
	return k
}

func open(t *testing.T, k *Backend, want screen.Want) screen.Display {
	t.Helper()
	d, err := k.Open(t.Context(), want)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { d.Close() })
	return d
}

// processes are those that belong to a display, with their users.
func processes(t *testing.T, display string) (n int, root bool) {
	t.Helper()
	dirs, _ := filepath.Glob("/proc/[0-9]*")
	for _, dir := range dirs {
		env, _ := os.ReadFile(dir + "/environ")
		line, _ := os.ReadFile(dir + "/cmdline")
		name, _ := os.ReadFile(dir + "/comm")
		status, _ := os.ReadFile(dir + "/status")
		// The tests of other packages have displays too.
		child := bytes.Contains(status, fmt.Appendf(nil, "\nPPid:\t%d\n", os.Getpid()))
		ours := bytes.Contains(env, []byte("DISPLAY="+display+"\x00")) && bytes.Contains(env, []byte("warren-display-")) ||
			child && strings.HasPrefix(string(name), "Xvfb") && bytes.Contains(line, []byte("warren-display-"))
		if !ours {
			continue
		}
		n++
		root = root || bytes.Contains(status, []byte("\nUid:\t0\t"))
	}
	return n, root
}

// managed waits until a display has its window manager.
func managed(t *testing.T, display string) {
	t.Helper()
	waittest.Until(t, "there is a window manager", func() bool { n, _ := processes(t, display); return n >= 2 })
}

// TestDisplayOnDemand: a display of the viewer's size comes when it is needed,
// is one for all, belongs to another user than root, and outlasts them for a while.
func TestDisplayOnDemand(t *testing.T) {
	needtest.Programs(t, "Xvfb", "openbox", "xterm", "xclip")
	k := newBackend(t)
	if _, err := k.Open(t.Context(), screen.Want{}); err == nil {
		t.Fatal("a display came unasked")
	}
	first := open(t, k, screen.Want{Virtual: true, Size: image.Pt(801, 603)})
	l, err := first.Layout()
	if err != nil || l.Size != image.Pt(801, 603) || !l.Virtual {
		t.Fatalf("%+v, %v", l, err)
	}
	if colours := coloursOf(t, first, l.Size); len(colours) < 3 {
		t.Errorf("the empty desktop has %d colours, and says nothing", len(colours))
	}
	if _, ok := first.(screen.Person); ok {
		t.Error("somebody is said to sit there")
	}
	second := open(t, k, screen.Want{Virtual: true, Size: image.Pt(99, 99)})
	third := open(t, k, screen.Want{Display: first.Name()})
	if second.Name() != first.Name() || third.Name() != first.Name() {
		t.Errorf("displays %s, %s, %s", first.Name(), second.Name(), third.Name())
	}
	managed(t, first.Name())
	if _, root := processes(t, first.Name()); root {
		t.Error("a part of it runs as root")
	}
	// Without its key the display is closed.
	cmd := exec.CommandContext(t.Context(), "xclip", "-display", first.Name(), "-o")
	cmd.Env = []string{"HOME=/nonexistent", "XAUTHORITY=/nonexistent"}
	if out, err := cmd.CombinedOutput(); err == nil || !bytes.Contains(out, []byte("Can't open display")) {
		t.Errorf("without the key: %v, %s", err, out)
	}
	first.Close()
	second.Close()
	if _, err := third.Layout(); err != nil {
		t.Errorf("it ended under a session: %v", err)
	}
	third.Close()
	third.Close() // twice is once

	// A page that is reloaded ends its session before it opens the next.
	k.cfg.Linger = time.Millisecond
	reloaded := open(t, k, screen.Want{Virtual: true, Size: image.Pt(640, 480)})
	if l, err := reloaded.Layout(); err != nil || l.Size != image.Pt(801, 603) {
		t.Errorf("after a reload the display has the size %v, so it is another: %v", l.Size, err)
	}
	reloaded.Close()
	waittest.Until(t, "its programs have ended", func() bool { n, _ := processes(t, first.Name()); return n == 0 })
	again := open(t, k, screen.Want{Virtual: true})
	if l, err := again.Layout(); err != nil || l.Size != image.Pt(1920, 1080) {
		t.Errorf("%v, %v", l.Size, err)
	}
}

// coloursOf are those that a display shows.
func coloursOf(t *testing.T, d screen.Display, size image.Point) map[[3]byte]bool {
	t.Helper()
	pixels, err := d.Grab(image.Rectangle{Max: size})
	if err != nil {
		t.Fatal(err)
	}
	out := map[[3]byte]bool{}
	for ; len(pixels) >= 4; pixels = pixels[4:] {
		out[[3]byte(pixels)] = true
	}
	return out
}

// programsOf puts scripts before the programs of the machine.
func programsOf(t *testing.T, scripts map[string]string) {
	t.Helper()
	dir := t.TempDir()
	for _, d := range []string{dir, filepath.Dir(dir)} {
		if err := os.Chmod(d, 0o755); err != nil { // the display's user runs what is there
			t.Fatal(err)
		}
	}
	for name, script := range scripts {
		if err := os.WriteFile(filepath.Join(dir, name), []byte("#!/bin/sh\n"+script), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
}

// TestDisplayThatEndsIsNotHandedOut: who comes while it ends waits for that.
func TestDisplayThatEndsIsNotHandedOut(t *testing.T) {
	needtest.Programs(t, "Xvfb")
	dir := t.TempDir()
	if err := os.Chmod(dir, 0o777); err != nil { // the display's user writes there
		t.Fatal(err)
	}
	trapped := filepath.Join(dir, "trapped")
	programsOf(t, map[string]string{"openbox": "trap '' TERM\n: > '" + trapped + "'\nwhile :; do sleep 1; done\n"}) // it takes its time
	k := newBackend(t)
	k.cfg.Linger = time.Millisecond
	first := open(t, k, screen.Want{Virtual: true})
	waittest.Until(t, "the window manager ignores SIGTERM", func() bool {
		_, err := os.Stat(trapped)
		return err == nil
	})
	old := k.running
	first.Close()
	for ending := false; !ending; time.Sleep(time.Millisecond) {
		k.mu.Lock()
		ending = k.running == nil
		k.mu.Unlock()
	}
	d, err := k.Open(t.Context(), screen.Want{Display: first.Name()})
	if !old.hasEnded() {
		t.Errorf("answered while the display was still ending: %v", err)
	}
	var none *screen.Unavailable
	if err == nil {
		d.Close() // The X server of another test has taken the free number.
	} else if !errors.As(err, &none) {
		t.Errorf("a display that has ended: %v", err)
	}
}

// TestWaitingForAStartEnds: with whoever waits.
func TestWaitingForAStartEnds(t *testing.T) {
	programsOf(t, map[string]string{"Xvfb": "sleep 600\n", "openbox": ""})
	k := newBackend(t)
	ctx, cancel := context.WithCancel(t.Context())
	first := make(chan error, 1)
	go func() {
		_, err := k.Open(ctx, screen.Want{Virtual: true})
		first <- err
	}()
	waittest.Until(t, "a server is started", func() bool { n, _ := processes(t, "none"); return n > 0 })
	waiting, stop := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer stop()
	if _, err := k.Open(waiting, screen.Want{Virtual: true}); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("it ends with %v", err)
	}
	cancel()
	if err := waittest.Next(t, "the start to end", first); err == nil || !strings.Contains(err.Error(), context.Canceled.Error()) {
		t.Errorf("the start ended with %v, not with whoever wanted it", err)
	}
}

// TestNotInstalled: what is missing is named, with packages.
func TestNotInstalled(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("PATH", dir)
	fails := func(word string) {
		t.Helper()
		_, err := newBackend(t).Open(t.Context(), screen.Want{Virtual: true})
		var none *screen.Unavailable
		if !errors.As(err, &none) || !strings.Contains(none.Error(), "install "+word) || !strings.Contains(none.Error(), "openbox") {
			t.Errorf("%v", err)
		}
	}
	fails("xvfb")
	if err := os.WriteFile(filepath.Join(dir, "Xvfb"), []byte("#!/bin/sh\nexit 1\n"), 0o700); err != nil {
		t.Fatal(err)
	}
	fails("openbox")
	if err := os.WriteFile(filepath.Join(dir, "openbox"), []byte("#!/bin/sh\n"), 0o700); err != nil {
		t.Fatal(err)
	}
	if _, err := newBackend(t).Open(t.Context(), screen.Want{Virtual: true}); err == nil || !strings.Contains(err.Error(), "did not start") {
		t.Errorf("an Xvfb that ends at once: %v", err)
	}
}

func TestWhom(t *testing.T) {
	me, err := user.Current()
	if err != nil {
		t.Fatal(err)
	}
	for _, test := range []struct {
		name string
		uid  int
		want string // in the error; empty where there is none
	}{
		{"", 0, "was not told as whom"},
		{"root", 0, "do not run as root"},
		{"no-such-user-here", 0, "is not on this machine"},
		{"games", 0, ""},
		{"", os.Getuid() + 1000, "was not told to do"},
		{me.Username, os.Getuid() + 1000, ""},
	} {
		who, err := resolveUser(test.name, test.uid)
		if test.want == "" && err != nil || test.want != "" && (err == nil || !strings.Contains(err.Error(), test.want)) {
			t.Errorf("%q: %v, want %q", test.name, err, test.want)
		}
		if err == nil && test.uid == 0 && (who.credential == nil || who.credential.Uid == 0) {
			t.Errorf("%q runs as %+v", test.name, who.credential)
		}
	}
}

// locked is a machine whose desktop cannot be shown at the moment.
type locked struct{ real screen.Backend }

func (l locked) Open(ctx context.Context, want screen.Want) (screen.Display, error) {
	if want.Display == "" {
		return nil, &screen.Unavailable{Said: words.Locked.Say(), Exists: true}
	}
	return l.real.Open(ctx, want)
}

func TestALockedDesktopIsNamedAndTheVirtualDisplayOffered(t *testing.T) {
	needtest.Programs(t, "Xvfb", "openbox")
	k := newBackend(t)
	k.cfg.Inner = locked{x11.New(x11.Config{})}
	var no *screen.Unavailable
	if _, err := k.Open(t.Context(), screen.Want{Virtual: true}); !errors.As(err, &no) || no.Said.Code != words.Locked || len(no.Displays) != 1 {
		t.Fatalf("%v, with %+v", err, no)
	}
	if d := open(t, k, screen.Want{Virtual: true, Display: no.Displays[0].Name}); !strings.HasPrefix(d.Name(), ":") {
		t.Errorf("the display that was offered is %q", d.Name())
	}
}
