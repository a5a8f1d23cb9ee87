//go:build linux

package x11

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"image"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/jezek/xgb/xproto"

	warrenv1 "warren/api/warren/v1"
	"warren/internal/testing/waittest"
	"warren/session"
	"warren/session/screen"
	"warren/session/sessiontest"
)

// holder makes this program a node that holds keys on a display.
const holder = "hold-keys"

// withHelpers has backends start a helper, which is this program.
func withHelpers(folder string) Config {
	return Config{Folder: folder, Helper: []string{"/proc/self/exe", "x11.test"}}
}

func TestMain(m *testing.M) {
	if code, ours := RunHelper(os.Args); ours {
		os.Exit(code)
	}
	if len(os.Args) == 4 && os.Args[1] == holder {
		if err := hold(os.Args[2], os.Args[3]); err != nil {
			fmt.Println(err)
		}
		os.Exit(1)
	}
	os.Exit(m.Run())
}

// hold holds two keys, three buttons and a borrowed keycode on a display, says
// which, and never ends.
func hold(display, folder string) error {
	ctx := context.Background()
	d, err := New(withHelpers(folder)).Open(ctx, screen.Want{Display: display})
	if err != nil {
		return err
	}
	own, err := d.Seat(ctx, screen.SeatOptions{Request: session.Request{Verb: "control"}})
	if err != nil {
		return err
	}
	s := own.(*seat)
	own.Look(image.Rect(0, 0, 640, 480))
	for _, in := range []*warrenv1.ScreenInput{
		{Input: &warrenv1.ScreenInput_Text{Text: "☃"}},
		{Input: &warrenv1.ScreenInput_Key{Key: &warrenv1.ScreenKey{Code: "ShiftLeft", Key: "Shift", Down: true, Modifiers: 1}}},
		{Input: &warrenv1.ScreenInput_Key{Key: &warrenv1.ScreenKey{Code: "KeyA", Key: "A", Down: true, Modifiers: 1}}},
		{Input: &warrenv1.ScreenInput_Pointer{Pointer: &warrenv1.ScreenPointer{X: 10, Y: 10, Buttons: 1 | 4 | 16}}},
	} {
		if err := s.Take(ctx, in); err != nil {
			return err
		}
	}
	fmt.Println("holds", s.translator.Mapped()[0])
	select {}
}

// node runs a process that holds keys, and gives the keycode that it borrowed.
func (s *server) node(t *testing.T, user *syscall.Credential) (process *os.Process, folder string, borrowed xproto.Keycode) {
	t.Helper()
	program, err := os.ReadFile("/proc/self/exe")
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(openFolder(t), "node")
	folder = openFolder(t)
	if user != nil {
		if err := os.Chown(folder, int(user.Uid), int(user.Gid)); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.WriteFile(path, program, 0o755); err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(path, holder, s.name, folder)
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: user}
	cmd.Env = []string{} // no place for cover profiles, no other display
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	})
	line, err := bufio.NewReader(out).ReadString('\n')
	number, ok := strings.CutPrefix(strings.TrimSpace(line), "holds ")
	code, bad := strconv.Atoi(number)
	if err != nil || !ok || bad != nil {
		t.Fatalf("the node says %q, %v", line, err)
	}
	return cmd.Process, folder, xproto.Keycode(code)
}

// helpers are the children of a process that wait for its end.
func helpers(t *testing.T, node int) (pids []int) {
	t.Helper()
	all, err := filepath.Glob("/proc/[0-9]*/stat")
	if err != nil {
		t.Fatal(err)
	}
	for _, path := range all {
		stat, err := os.ReadFile(path)
		if err != nil {
			continue
		}
		_, rest, _ := strings.Cut(string(stat), ") ")
		fields := strings.Fields(rest)
		cmdline, _ := os.ReadFile(filepath.Join(filepath.Dir(path), "cmdline"))
		if len(fields) > 1 && fields[1] == strconv.Itoa(node) && strings.HasSuffix(string(cmdline), "\x00"+releaseCommand+"\x00") {
			pid, _ := strconv.Atoi(filepath.Base(filepath.Dir(path)))
			pids = append(pids, pid)
		}
	}
	return pids
}

// keysym is what a keycode gives.
func (s *server) keysym(t *testing.T, c xproto.Keycode) xproto.Keysym {
	t.Helper()
	m, err := xproto.GetKeyboardMapping(s.link.Conn, c, 1).Reply()
	if err != nil {
		t.Fatal(err)
	}
	return m.Keysyms[0]
}

// TestKilledNodeHoldsNothing: the keys, the buttons and the borrowed keycodes of
// a node that is killed are let go of at once, by a process that has waited for
// that, even where somebody ends that at the same time; then it ends.
func TestKilledNodeHoldsNothing(t *testing.T) {
	t.Run("own display", func(t *testing.T) { killed(t, startServer(t, "-screen", "0", "640x480x24"), nil) })
	if os.Geteuid() != 0 {
		return // other users take root
	}
	t.Run("with a key", func(t *testing.T) { killed(t, startNobodys(t), nil) })
	t.Run("without root", func(t *testing.T) { killed(t, startNobodys(t), &syscall.Credential{Uid: nobodyID, Gid: nobodyID}) })
}

func killed(t *testing.T, s *server, user *syscall.Credential) {
	_, clicks := s.window(t)
	node, _, borrowed := s.node(t, user)
	if s.down(t) != 2 || s.keysym(t, borrowed) == 0 {
		t.Fatalf("%d keys are down, keycode %d gives %x", s.down(t), borrowed, s.keysym(t, borrowed))
	}
	waittest.Until(t, "there is a helper", func() bool { return len(helpers(t, node.Pid)) == 1 })
	helper := helpers(t, node.Pid)[0]
	ours, _ := os.Readlink("/proc/self/ns/user")
	if its, _ := os.Readlink(fmt.Sprintf("/proc/%d/ns/user", helper)); its == ours {
		t.Log("no namespaces are permitted here")
	} else if user == nil && os.Geteuid() == 0 {
		status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", helper))
		if err != nil || !strings.Contains(string(status), "\nUid:\t65534\t65534\t65534\t65534\n") || !strings.Contains(string(status), "\nCapEff:\t0000000000000000\n") {
			t.Errorf("the helper runs as\n%s%v", status, err)
		}
	}
	waittest.Until(t, "it ignores who asks it to end", func() bool { return ignores(helper, syscall.SIGTERM) })
	t.Logf("a helper has %d KiB of its own", memory(helper))
	began := time.Now()
	if err := node.Signal(syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	_ = syscall.Kill(helper, syscall.SIGTERM)
	s.atRest(t)
	t.Logf("all is let go after %s", time.Since(began))
	waittest.Until(t, "the keycode is given back", func() bool { return s.keysym(t, borrowed) == 0 })
	waittest.Until(t, "the buttons came up", func() bool { return strings.Count(clicks(), "-") == 3 && strings.Contains(clicks(), "-9 ") })
	waittest.Until(t, "the helper ends", func() bool { return syscall.Kill(helper, 0) != nil })
}

// TestHelperKilledToo: where nobody is left to let go of what was held, the
// service manager has it done with what was noted, and so does the next session.
func TestHelperKilledToo(t *testing.T) {
	s := startServer(t, "-screen", "0", "640x480x24")
	kill := func() (folder string, borrowed xproto.Keycode) {
		t.Helper()
		node, folder, borrowed := s.node(t, nil)
		waittest.Until(t, "there is a helper", func() bool { return len(helpers(t, node.Pid)) == 1 })
		helper := helpers(t, node.Pid)[0]
		if err := errors.Join(syscall.Kill(helper, syscall.SIGKILL), node.Kill()); err != nil {
			t.Fatal(err)
		}
		waittest.Until(t, "both have ended", func() bool { return syscall.Kill(helper, 0) != nil })
		if s.down(t) != 2 || s.keysym(t, borrowed) == 0 {
			t.Fatalf("%d keys are down, keycode %d gives %x", s.down(t), borrowed, s.keysym(t, borrowed))
		}
		return folder, borrowed
	}
	folder, borrowed := kill()
	if err := os.WriteFile(filepath.Join(folder, "no display"), []byte("x"), 0o600); err != nil {
		t.Fatal(err)
	}
	if out, err := exec.Command("/proc/self/exe", releaseCommand, folder).CombinedOutput(); err != nil || len(out) > 0 {
		t.Errorf("%v, it says %q", err, out)
	}
	s.atRest(t)
	if got := s.keysym(t, borrowed); got != 0 {
		t.Errorf("the borrowed keycode gives %x", got)
	}
	if left, err := os.ReadDir(folder); err != nil || len(left) != 0 {
		t.Errorf("notes are left: %v, %v", left, err)
	}
	if out, err := exec.Command("/proc/self/exe", releaseCommand, filepath.Join(folder, "none")).CombinedOutput(); err != nil {
		t.Errorf("without notes: %v, %q", err, out)
	}

	folder, borrowed = kill()
	d, err := New(Config{Folder: folder}).Open(t.Context(), screen.Want{Display: s.name})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { d.Close() })
	own, err := d.Seat(t.Context(), screen.SeatOptions{Request: session.Request{Verb: "control"}})
	if err != nil {
		t.Fatal(err)
	}
	s.atRest(t)
	if got := s.keysym(t, borrowed); got != 0 {
		t.Errorf("the borrowed keycode gives %x", got)
	}
	if err := own.Close(); err != nil {
		t.Error(err)
	}
}

// ignores tells that a process does so with a signal.
func ignores(pid int, s syscall.Signal) bool {
	text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	for line := range strings.Lines(string(text)) {
		if mask, ok := strings.CutPrefix(line, "SigIgn:"); ok {
			bits, err := strconv.ParseUint(strings.TrimSpace(mask), 16, 64)
			return err == nil && bits&(1<<(s-1)) != 0
		}
	}
	return false
}

// memory is what a process has written that no other shares, in KiB; 0 where
// that is not known.
func memory(pid int) (kib int) {
	text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/smaps_rollup", pid))
	for line := range strings.Lines(string(text)) {
		if f := strings.Fields(line); len(f) == 3 && f[0] == "Private_Dirty:" {
			kib, _ = strconv.Atoi(f[1])
		}
	}
	return kib
}

// TestHelperEndsWithTheLastSeat and not before, and does nothing then: what
// another program holds is not the node's.
func TestHelperEndsWithTheLastSeat(t *testing.T) {
	sessiontest.NoLeaks(t)
	s := startServer(t, "-screen", "0", "640x480x24")
	folder := t.TempDir()
	backend := New(withHelpers(folder))
	sit := func() typist { return s.sitAt(t, backend, session.Rights{}, nil) }
	first, second := sit(), sit()
	if n := len(helpers(t, os.Getpid())); n != 0 {
		t.Errorf("%d helpers of those who hold nothing", n)
	}
	first.strike("KeyA", "a", 0)
	second.strike("KeyB", "b", 0)
	waittest.Until(t, "there is one helper", func() bool { return len(helpers(t, os.Getpid())) == 1 })
	if err := s.link.openExtension(extTest); err != nil {
		t.Fatal(err)
	}
	const ofAnother = 38
	(keyboard{s.link}).setKey(ofAnother, true)
	for i, y := range []typist{second, first} {
		if n := len(helpers(t, os.Getpid())); n != 1 {
			t.Errorf("%d helpers of %d seats", n, 2-i)
		}
		if err := y.seat.Close(); err != nil {
			t.Error(err)
		}
	}
	if n := len(helpers(t, os.Getpid())); n != 0 {
		t.Errorf("%d helpers are left", n)
	}
	if left, err := os.ReadDir(folder); err != nil || len(left) != 0 {
		t.Errorf("notes are left: %v, %v", left, err)
	}
	if s.down(t) != 1 {
		t.Error("what another program held was let go")
	}
	(keyboard{s.link}).setKey(ofAnother, false)

	// One that does nothing any more stops nobody.
	last := sit()
	last.strike("KeyA", "a", 0)
	waittest.Until(t, "there is a helper", func() bool { return len(helpers(t, os.Getpid())) == 1 })
	if err := syscall.Kill(helpers(t, os.Getpid())[0], syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	if err := last.seat.Close(); err != nil {
		t.Error(err)
	}
	if n := len(helpers(t, os.Getpid())); n != 0 {
		t.Errorf("%d helpers are left", n)
	}
}

// TestHelperIsNotForPeople: who starts one by hand is told, with a code.
func TestHelperIsNotForPeople(t *testing.T) {
	cmd := exec.Command("/proc/self/exe", releaseCommand)
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState.ExitCode() != 1 || !strings.Contains(string(out), releaseCommand+" is for the node alone") {
		t.Errorf("%v, it says %q", err, out)
	}
}
