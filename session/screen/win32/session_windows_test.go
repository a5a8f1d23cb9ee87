package win32

import (
	"bytes"
	"context"
	"image"
	"image/color"
	"image/png"
	"math/rand/v2"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/windows"

	warrenv1 "warren/api/warren/v1"
	"warren/internal/testing/waittest"
	"warren/session"
	"warren/session/screen"
	"warren/session/screen/copies"
	"warren/session/screen/keys"
	"warren/session/screen/raster"
	"warren/session/screen/win32/vkey"
	"warren/session/screen/words"
)

// sees paints noise into a window, and waits until the viewer has it at a place.
func (v *viewer) sees(t *testing.T, p *program, at image.Point, seed byte) {
	t.Helper()
	pixels := make([]byte, 4*p.bounds.Dx()*p.bounds.Dy())
	_, _ = rand.NewChaCha8([32]byte{seed}).Read(pixels)
	v.until(t, "what was painted", func() bool {
		p.do(func() { p.paint(pixels) }) // again, as the window may have painted itself
		for i := 0; v.picture != nil && i < len(pixels); i += 4 {
			if v.picture.NRGBAAt(at.X+i/4%p.bounds.Dx(), at.Y+i/4/p.bounds.Dx()) != (color.NRGBA{pixels[i+2], pixels[i+1], pixels[i], 255}) {
				return false
			}
		}
		return v.picture != nil
	})
}

func TestPictureIsWhatWasPainted(t *testing.T) {
	p := startProgram(t, "STATIC", 0, image.Rect(301, 203, 634, 430))
	v := newMachine().control(t, session.Rights{})
	for seed := range byte(3) {
		v.sees(t, p, p.bounds.Min.Sub(virtualScreen().Min), seed)
	}
	v.until(t, "the pointer's shape", func() bool { return v.cursor.GetWidth() > 0 })
	v.mu.Lock()
	defer v.mu.Unlock()
	if r := v.ready; r.GetOwner() == "" || !r.GetControl() || len(r.GetMonitors()) != len(listMonitors()) || !slices.Contains(r.GetLimits(), words.NoVideoOnWindows.Say().String()) {
		t.Errorf("ready: %v", r)
	}
}

// TestEachMonitor looks at one after the other, and points at it.
func TestEachMonitor(t *testing.T) {
	if os.Getenv("WARREN_MONITORS") == "2" && len(listMonitors()) != 2 {
		t.Fatalf("monitors: %v", listMonitors())
	}
	v := newMachine().control(t, session.Rights{})
	for i, m := range listMonitors() {
		t.Logf("%s at %v", m.name, m.bounds)
		at := image.Pt(40, 90)
		p := startProgram(t, "STATIC", 0, image.Rect(0, 0, 70, 50).Add(at).Add(m.bounds.Min))
		v.send(t, &warrenv1.ScreenInput{Input: &warrenv1.ScreenInput_View{View: &warrenv1.ScreenView{Monitor: uint32(i + 1)}}})
		v.until(t, m.name, func() bool {
			return int(v.ready.GetMonitor()) == i+1 && v.picture != nil && v.picture.Rect.Size() == m.bounds.Size()
		})
		v.sees(t, p, at, byte(i))
		for _, to := range []image.Point{{1, 1}, {777, 333}, {1 << 20, 1 << 20}} {
			v.send(t, pointer(to, 0))
			waittest.Until(t, "the pointer at "+to.String(), func() bool {
				return pointerPosition() == clampPoint(to.Add(m.bounds.Min), m.bounds)
			})
		}
	}
}

func TestInputArrives(t *testing.T) {
	editor := startEditor(t)
	v := newMachine().control(t, session.Rights{})
	at := middle(editor.bounds)
	v.send(t, pointer(at, 1), pointer(at, 0))
	for _, k := range []struct {
		code, name string
		flags      keys.Flags
	}{
		{"KeyH", "H", keys.FlagShift},
		{"KeyZ", "y", 0},
		{"Digit7", "/", keys.FlagShift},
		{"KeyQ", "@", keys.FlagAltGr},
		{"Quote", "ä", 0},
		{"Numpad5", "5", 0},
		{"KeyX", "x", 0},
		{"ArrowLeft", "ArrowLeft", 0},
		{"Delete", "Delete", 0},
		{"Enter", "Enter", 0},
	} {
		v.send(t, key(k.code, k.name, true, uint32(k.flags)), key(k.code, k.name, false, uint32(k.flags)))
	}
	long := strings.Repeat("Grüße €漢😀 ", 8)
	v.send(t, text(long+"\r\nend"))
	editor.says(t, "Hy/@ä5\r\n"+long+"\r\nend")
	v.send(t, special("ctrl-home"), special("ctrl-shift-end"), text(strings.Repeat("\n", 60)))
	editor.says(t, strings.Repeat("\r\n", 60))

	const firstVisibleLine = 0xce
	before := callProc(sendMessage, editor.handle, firstVisibleLine, 0, 0)
	v.send(t, &warrenv1.ScreenInput{Input: &warrenv1.ScreenInput_Wheel{Wheel: &warrenv1.ScreenWheel{Dy: -240}}})
	waittest.Until(t, "scrolling up", func() bool { return callProc(sendMessage, editor.handle, firstVisibleLine, 0, 0) < before })

	v.send(t, special("ctrl-alt-del"))
	v.until(t, "word that Ctrl-Alt-Del takes a service", func() bool { return slices.Contains(v.notes, words.NotAService) })
}

func (v *viewer) copy(t *testing.T, c copies.Content) {
	t.Helper()
	_ = c.Send(func(e *warrenv1.ScreenEvent) error {
		v.send(t, &warrenv1.ScreenInput{Input: &warrenv1.ScreenInput_Clipboard{Clipboard: e.GetClipboard()}})
		return nil
	})
}

// copyAsProgram puts data on the clipboard in some formats.
func copyAsProgram(t *testing.T, p *program, data []byte, formats ...uintptr) {
	t.Helper()
	waittest.Until(t, "a copy", func() (ok bool) {
		p.do(func() {
			ok = withClipboard(func() (err error) {
				callProc(emptyClipboard)
				for _, f := range formats {
					err = setData(f, data)
				}
				return err
			}) == nil
		})
		return ok
	})
}

func TestClipboardBothWays(t *testing.T) {
	editor := startEditor(t)
	v := newMachine().control(t, session.Rights{ClipboardIn: true, ClipboardOut: true})
	v.copy(t, copies.Content{Mime: copies.Text, Data: []byte("Grüße\n漢")})
	const (
		paste     = 0x302
		selectAll = 0xb1
		copyIt    = 0x301
	)
	waittest.Until(t, "the copy is pasted", func() bool {
		callProc(sendMessage, editor.handle, selectAll, 0, ^uintptr(0))
		callProc(sendMessage, editor.handle, paste, 0, 0)
		return editor.text() == "Grüße\r\n漢"
	})
	v.send(t, text("!"))
	editor.says(t, "Grüße\r\n漢!")
	callProc(sendMessage, editor.handle, selectAll, 0, ^uintptr(0))
	for before := callProc(getClipboardSequenceNumber); callProc(getClipboardSequenceNumber) == before; {
		callProc(sendMessage, editor.handle, copyIt, 0, 0)
	}
	v.until(t, "the device's copy", func() bool { return len(v.copied) > 0 })

	picture := image.NewRGBA(image.Rect(0, 0, 2, 1))
	copy(picture.Pix, "\x01\x02\x03\xff\x04\x05\x06\xff")
	var encoded bytes.Buffer
	if err := png.Encode(&encoded, picture); err != nil {
		t.Fatal(err)
	}
	v.copy(t, copies.Content{Mime: copies.PNG, Data: encoded.Bytes()})
	var dib []byte
	waittest.Until(t, "a bitmap on the clipboard", func() bool {
		editor.do(func() { _ = withClipboard(func() (err error) { dib, err = getData(cfDIB, 1<<10); return err }) })
		return dib != nil
	})
	copyAsProgram(t, editor, dib, cfDIB)
	v.until(t, "the device's picture", func() bool { return len(v.copied) > 1 })

	v.mu.Lock()
	defer v.mu.Unlock()
	if got := string(v.copied[0].Data); got != "Grüße\n漢!" {
		t.Errorf("the first copy from the device is %q", got)
	}
	if got, err := raster.DIB(v.copied[1].Data); err != nil || !bytes.HasSuffix(got, []byte("\x03\x02\x01\xff\x06\x05\x04\xff")) {
		t.Errorf("the picture came back as %q, %v", got, err)
	}
	if audit := strings.Join(v.audit, "\n"); strings.Count(audit, "to the device") != 2 || strings.Count(audit, "from the device") != 2 {
		t.Errorf("audit: %s", audit)
	}
}

func TestACopyJustAfterTheTechniciansIsNotTakenForSeen(t *testing.T) {
	editor := startEditor(t)
	var c clipboard
	editor.do(func() {
		if err := c.setContent(copies.Content{Mime: copies.Text, Data: []byte("in")}); err != nil {
			t.Error(err)
		}
	})
	c.markOwnCopySeen()
	own := c.lastSequence
	if own == 0 {
		t.Error("the technician's copy does not count as seen")
	}

	copyAsProgram(t, editor, []byte("o\x00k\x00\x00\x00"), cfUnicodeText)
	c.markOwnCopySeen()
	if c.lastSequence != own {
		t.Error("a program's copy counts as seen")
	}
}

func TestClipboardKeepsToItsRights(t *testing.T) {
	editor := startEditor(t)
	m := newMachine()
	without, with := m.control(t, session.Rights{}), m.control(t, session.Rights{ClipboardOut: true})
	with.copy(t, copies.Content{Mime: copies.Text, Data: []byte("in")})
	with.until(t, "a refusal", func() bool { return slices.Contains(with.notes, words.NoCopyIn) })
	copyAsProgram(t, editor, []byte("p\x00w\x00\x00\x00"), cfUnicodeText, formatID("ExcludeClipboardContentFromMonitorProcessing"))
	editor.do(func() {
		_ = withClipboard(func() error {
			if _, raw, _ := readClipboard(); raw != nil {
				t.Errorf("a password manager's copy is read: %q", raw)
			}
			return nil
		})
	})
	copyAsProgram(t, editor, []byte("o\x00k\x00\x00\x00"), cfUnicodeText)
	with.until(t, "the copy", func() bool { return len(with.copied) == 1 && string(with.copied[0].Data) == "ok" })
	without.until(t, "no copy", func() bool { return len(without.copied) == 0 })
}

const leftButton = 1

func holdsAll() bool { return isDown(uintptr(vkey.Shift)) && isDown('A') && isDown(leftButton) }
func holdsAny() bool { return isDown(uintptr(vkey.Shift)) || isDown('A') || isDown(leftButton) }

// hold presses keys and a button until they stay down: Wine forgets keys when the pointer
// enters a window.
func hold(take func(*warrenv1.ScreenInput)) {
	take(pointer(image.Pt(300, 300), 1))
	for steady := 0; steady < 3; steady++ {
		if !holdsAll() {
			steady = 0
			take(key("ShiftLeft", "Shift", false, 0))
			take(key("KeyA", "A", true, uint32(keys.FlagShift)))
		}
		time.Sleep(100 * time.Millisecond)
	}
}

// helperOfBanner is the process that shows the banner.
func helperOfBanner(t *testing.T) *os.Process {
	t.Helper()
	window, _ := shown(t, bannerClass)
	var id uint32
	if _, err := windows.GetWindowThreadProcessId(windows.HWND(window), &id); err != nil {
		t.Fatal(err)
	}
	p, err := os.FindProcess(int(id))
	if err != nil {
		t.Fatal(err)
	}
	return p
}

func TestNothingStaysDown(t *testing.T) {
	startEditor(t)
	for name, end := range map[string]func(*testing.T, *viewer){
		"the session ends": func(_ *testing.T, v *viewer) { v.stop() },
		"the helper is killed": func(t *testing.T, v *viewer) {
			if err := helperOfBanner(t).Kill(); err != nil {
				t.Fatal(err)
			}
			v.ends(t, words.DisplayEnded)
		},
		"the viewer falls silent": func(t *testing.T, v *viewer) {
			v.send(t, &warrenv1.ScreenInput{Input: &warrenv1.ScreenInput_Held{Held: &warrenv1.ScreenHeld{}}})
			v.until(t, "word of it", func() bool { return slices.Contains(v.notes, words.LetGoOfButton) })
		},
	} {
		t.Run(name, func(t *testing.T) {
			v := newMachine().control(t, session.Rights{})
			hold(func(in *warrenv1.ScreenInput) { v.send(t, in) })
			end(t, v)
			waittest.Until(t, "all up", func() bool { return !holdsAny() })
		})
	}
	t.Run("the node is killed", func(t *testing.T) {
		self, err := os.Executable()
		if err != nil {
			t.Fatal(err)
		}
		node := exec.Command(self, doomedWord)
		if err := node.Start(); err != nil {
			t.Fatal(err)
		}
		defer node.Process.Kill()
		waittest.Until(t, "keys and button down", holdsAll)
		node.Process.Kill()
		_ = node.Wait()
		waittest.Until(t, "all up", func() bool { return !holdsAny() })
	})
	t.Run("both were killed", func(t *testing.T) {
		h := &injector{}
		h.queueStrokes([]vkey.Stroke{{Key: vkey.Shift, Down: true}})
		h.flush()
		waittest.Until(t, "Shift down", holdsAny)
		newMachine().control(t, session.Rights{})
		waittest.Until(t, "all up", func() bool { return !holdsAny() })
	})
}

const doomedWord = "doomed-node"

// doomedNode holds keys down and waits to be killed.
func doomedNode() {
	ctx := context.Background()
	d, err := New(Config{}).Open(ctx, screen.Want{})
	if err != nil {
		panic(err)
	}
	s, err := d.Seat(ctx, screen.SeatOptions{})
	if err != nil {
		panic(err)
	}
	s.Look(virtualScreen())
	hold(func(in *warrenv1.ScreenInput) {
		if err := s.Take(ctx, in); err != nil {
			panic(err)
		}
	})
	time.Sleep(5 * time.Minute)
	os.Exit(1)
}

func TestHelperThatDoesNotStart(t *testing.T) {
	system, _ := windows.GetSystemDirectory()
	for _, helper := range [][]string{{`C:\no such folder\warren.exe`, "warren"}, {system + `\hostname.exe`, "warren"}} {
		_, err := New(Config{Helper: helper}).Open(t.Context(), screen.Want{})
		if u, ok := err.(*screen.Unavailable); !ok || u.Said.Code != words.NoCapture { //nolint:errorlint // it is not wrapped
			t.Errorf("%s: %v", helper[0], err)
		}
	}
}
