package vnc

import (
	"bufio"
	"fmt"
	"image"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/jezek/xgb"
	"github.com/jezek/xgb/xproto"

	warrenv1 "warren/api/warren/v1"
	"warren/internal/testing/needtest"
	"warren/internal/testing/waittest"
	"warren/session"
	"warren/session/screen"
	"warren/session/screen/keys"
)

func start(t *testing.T, cmd *exec.Cmd) {
	t.Helper()
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = cmd.Process.Signal(syscall.SIGTERM), cmd.Wait() })
}

// tigerVNC starts a server with the password "sesame", and gives its X display too.
func tigerVNC(t *testing.T) (at net.Addr, display string) {
	needtest.Programs(t, "Xtigervnc", "tigervncpasswd", "xterm", "xclip")
	passwd, file := exec.Command("tigervncpasswd", "-f"), filepath.Join(t.TempDir(), "passwd")
	passwd.Stdin = strings.NewReader("sesame\n")
	if err := os.WriteFile(file, must(passwd.Output()), 0o600); err != nil {
		t.Fatal(err)
	}
	l := must(net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)}))
	defer l.Close()
	socket := must(l.File())
	defer socket.Close()
	told, tell, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer told.Close()
	// With -inetd it takes over the listening socket, as descriptor 3.
	cmd := exec.Command("Xtigervnc", "-displayfd", "4", "-inetd", "-rfbauth", file, "-geometry", "320x200", "-depth", "24", "-nolisten", "tcp", "-noreset")
	cmd.Stdin, cmd.ExtraFiles = socket, []*os.File{nil, tell}
	start(t, cmd)
	tell.Close()
	return l.Addr(), ":" + strings.TrimSpace(must(bufio.NewReader(told).ReadString('\n')))
}

func TestTigerVNC(t *testing.T) {
	at, display := tigerVNC(t)
	x := must(xgb.NewConnDisplay(display))
	defer x.Close()
	root, window := xproto.Setup(x).DefaultScreen(x).Root, must(xproto.NewWindowId(x))
	xproto.CreateWindow(x, 0, window, root, 200, 100, 40, 40, 0, xproto.WindowClassInputOutput, 0,
		xproto.CwBackPixel|xproto.CwEventMask, []uint32{0xc08040, xproto.EventMaskButtonPress})
	xproto.MapWindow(x, window)
	held := func() uint16 { return must(xproto.QueryPointer(x, root).Reply()).Mask }

	if got := open(t, at, screen.View, session.Rights{}, "a", "b", "").reason(); got != "the VNC password was wrong three times" {
		t.Error(got)
	}
	watcher := open(t, at, screen.View, session.Rights{}, "sesame")
	watcher.sees(239, 139, 0xc08040)
	v := open(t, at, screen.Control, clipboards, "barley", "sesame")
	v.told("a second question", func(e *warrenv1.ScreenEvent) bool { return e.GetPasswordWanted().GetWrong() })
	v.sees(200, 100, 0xc08040)

	// Moving a window is a CopyRect.
	xproto.ConfigureWindow(x, window, xproto.ConfigWindowX, []uint32{220})
	v.sees(259, 139, 0xc08040)
	v.sees(219, 100, 0)

	v.send(pointer(225, 107, 0b100), pointer(225, 107, 0), &warrenv1.ScreenInput{Input: &warrenv1.ScreenInput_Wheel{Wheel: &warrenv1.ScreenWheel{Dy: 120}}})
	var clicks string
	v.until("a right click and the wheel", func() bool {
		e, _ := x.PollForEvent()
		if b, ok := e.(xproto.ButtonPressEvent); ok {
			clicks += fmt.Sprintf("%d at %d,%d; ", b.Detail, b.EventX, b.EventY)
		}
		return clicks == "3 at 5,7; 5 at 5,7; "
	})

	typed := filepath.Join(t.TempDir(), "typed")
	terminal := exec.Command("xterm", "-display", display, "-geometry", "25x5+0+0", "-bg", "#0000ff", "-e", "sh", "-c", `exec cat >"$0"`, typed)
	terminal.Env = append(os.Environ(), "LC_ALL=C.UTF-8")
	start(t, terminal)
	v.sees(100, 50, 0x0000ff)
	v.until("the terminal's program", func() bool { _, err := os.Stat(typed); return err == nil })
	// The terminal hides its cursor at the first key, and a viewer gets only the newest shape.
	v.send(pointer(20, 20, 0))
	v.told("the cursor", func(e *warrenv1.ScreenEvent) bool { return len(e.GetCursor().GetRgba()) > 0 })
	v.send(key("KeyX", "x", 0), &warrenv1.ScreenInput{Input: &warrenv1.ScreenInput_Special{Special: "ctrl-u"}},
		key("KeyY", "y", 0), key("KeyU", "г", uint32(keys.FlagControl)), // erases the line too
		key("KeyH", "H", uint32(keys.FlagShift)), key("KeyQ", "@", uint32(keys.FlagAltGr|keys.FlagControl|keys.FlagAlt)),
		&warrenv1.ScreenInput{Input: &warrenv1.ScreenInput_Text{Text: " Hello, World!"}}, key("Enter", "Enter", 0))
	v.until("a typed line", func() bool { return len(must(os.ReadFile(typed))) > 0 })
	if got := string(must(os.ReadFile(typed))); got != "H@ Hello, World!\n" {
		t.Errorf("typed %q", got)
	}

	v.send(copied("Grüße\n漢字"))
	waittest.Until(t, "a paste", func() bool {
		out, _ := exec.CommandContext(waittest.Context(t), "xclip", "-display", display, "-selection", "clipboard", "-o").Output()
		return string(out) == "Grüße\n漢字"
	})
	copier := exec.Command("xclip", "-display", display, "-selection", "clipboard", "-quiet")
	copier.Stdin = strings.NewReader("назад\n")
	start(t, copier)
	v.told("a copy", func(e *warrenv1.ScreenEvent) bool { return string(e.GetClipboard().GetPart()) == "назад\n" })

	v.send(&warrenv1.ScreenInput{Input: &warrenv1.ScreenInput_View{View: &warrenv1.ScreenView{Width: 400, Height: 300, Resize: true}}})
	watcher.until("the new size", func() bool { return watcher.picture.Rect.Max == image.Pt(400, 300) })
	watcher.sees(259, 139, 0xc08040)

	v.send(key("ShiftLeft", "Shift", 0), pointer(300, 10, 1))
	v.until("a held key and button", func() bool { return held() == xproto.KeyButMaskShift|xproto.KeyButMaskButton1 })
	v.cut()
	waittest.Until(t, "their release", func() bool { return held() == 0 })
	v.with(func() {
		want := []string{
			"the VNC password was wrong", "the notice cannot be shown", "display printer.paris is shown",
			"copied text, 14 bytes, to the host", "copied text, 11 bytes, from the host",
		}
		if !slices.Equal(v.audit, want) {
			t.Errorf("audit: %q", v.audit)
		}
	})
}

func key(code, name string, modifiers uint32) *warrenv1.ScreenInput {
	return &warrenv1.ScreenInput{Input: &warrenv1.ScreenInput_Key{Key: &warrenv1.ScreenKey{Code: code, Key: name, Down: true, Modifiers: modifiers}}}
}
