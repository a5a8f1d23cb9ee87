package win32

import (
	"context"
	"image"
	"image/png"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"unsafe"

	"golang.org/x/sys/windows"

	warrenv1 "warren/api/warren/v1"
	"warren/internal/testing/waittest"
	"warren/session"
	"warren/session/screen"
	"warren/session/screen/copies"
	"warren/session/screen/screentest"
	"warren/session/screen/tiles"
	"warren/session/screen/words"
	"warren/session/sessiontest"
)

var (
	getWindowRect = user32.NewProc("GetWindowRect")
	getWindowText = user32.NewProc("GetWindowTextW")
	postMessage   = user32.NewProc("PostMessageW")
	sendMessage   = user32.NewProc("SendMessageW")
	setFocus      = user32.NewProc("SetFocus")
)

func TestMain(m *testing.M) {
	if code, ours := RunHelper(os.Args); ours {
		os.Exit(code)
	}
	if len(os.Args) == 2 && os.Args[1] == doomedWord {
		doomedNode()
	}
	if len(os.Args) == 2 && os.Args[1] == serviceWord {
		runService()
	}
	useRealPixels()
	os.Exit(m.Run())
}

// program is a window of the user's, with the thread that serves it.
type program struct {
	handle uintptr
	bounds image.Rectangle
	calls  chan func()
}

func startProgram(t testing.TB, class string, style uintptr, r image.Rectangle) *program {
	t.Helper()
	p := &program{bounds: r, calls: make(chan func())}
	quit, gone := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(gone)
		lockToThread()
		const visible = 0x10000000
		p.handle = callProc(createWindowEx, 0, uintptr(unsafe.Pointer(toUTF16(class))), 0, wsPopup|visible|style,
			uintptr(r.Min.X), uintptr(r.Min.Y), uintptr(r.Dx()), uintptr(r.Dy()), 0, 0, 0, 0)
		defer callProc(destroyWindow, p.handle)
		callProc(setForegroundWindow, p.handle)
		callProc(setFocus, p.handle)
		for {
			pumpMessages(10)
			select {
			case f := <-p.calls:
				f()
			case <-quit:
				return
			default:
			}
		}
	}()
	t.Cleanup(func() {
		close(quit)
		<-gone
	})
	p.do(func() {})
	if p.handle == 0 {
		t.Fatalf("no window of class %s", class)
	}
	return p
}

func startEditor(t testing.TB) *program {
	const multiline, autoScroll = 0x4, 0xc0
	return startProgram(t, "EDIT", multiline|autoScroll, image.Rect(100, 200, 700, 500))
}

func (p *program) do(f func()) {
	done := make(chan struct{})
	p.calls <- func() {
		defer close(done)
		f()
	}
	<-done
}

// paint fills the window with pixels, on its thread.
func (p *program) paint(pixels []byte) {
	dc := callProc(getDC, p.handle)
	defer callProc(releaseDC, p.handle, dc)
	w, h := uintptr(p.bounds.Dx()), uintptr(p.bounds.Dy())
	callProc(stretchDIBits, dc, 0, 0, w, h, 0, 0, w, h, uintptr(unsafe.Pointer(&pixels[0])), uintptr(unsafe.Pointer(topDown(p.bounds.Size()))), 0, srcCopy)
}

func (p *program) text() string {
	var text [4096]uint16
	p.do(func() { callProc(getWindowText, p.handle, uintptr(unsafe.Pointer(&text)), uintptr(len(text))) })
	return windows.UTF16ToString(text[:])
}

func (p *program) says(t *testing.T, want string) {
	t.Helper()
	var got string
	defer func() {
		if got != want {
			t.Logf("the window has %q, want %q", got, want)
		}
	}()
	waittest.Until(t, "the text", func() bool { got = p.text(); return got == want })
}

// shown waits for a helper's window of a class, and gives it and where it is.
func shown(t *testing.T, class string) (handle uintptr, at image.Rectangle) {
	t.Helper()
	waittest.Until(t, class, func() bool {
		var r windows.Rect
		handle = findWindowByClass(class)
		callProc(getWindowRect, handle, uintptr(unsafe.Pointer(&r)))
		at = toRectangle(r)
		return handle != 0 && windows.IsWindowVisible(windows.HWND(handle)) && at.Dx() > 100
	})
	return handle, at
}

func underWine(t *testing.T, what string) {
	t.Helper()
	if windows.NewLazySystemDLL("ntdll.dll").NewProc("wine_get_version").Find() != nil {
		t.Skip("only under Wine does a test " + what)
	}
}

// person does what the person at the screen does: Wine takes the X server's input for hardware.
func person(t *testing.T, does string) {
	t.Helper()
	const xdotool = `Z:\usr\bin\xdotool`
	underWine(t, "move the real mouse")
	startup := windows.StartupInfo{Cb: uint32(unsafe.Sizeof(windows.StartupInfo{}))}
	if err := windows.CreateProcess(toUTF16(xdotool), toUTF16("xdotool "+does), nil, nil, false, 0, nil, nil, &startup, &windows.ProcessInformation{}); err != nil {
		t.Fatalf("%v; try: apt install xdotool", err)
	}
}

// machine is a device whose sessions a test can replace.
type machine struct {
	*Backend
	kinds []session.Kind

	mu     sync.Mutex
	change func(own winSession) []winSession
}

func newMachine() *machine {
	m := &machine{Backend: New(Config{})}
	m.listSessions = func(only uint32) ([]winSession, error) {
		all, err := listSessions(only)
		m.mu.Lock()
		defer m.mu.Unlock()
		if i := slices.IndexFunc(all, func(s winSession) bool { return s.id == ownSession() }); i >= 0 && m.change != nil {
			return m.change(all[i]), nil
		}
		return all, err
	}
	m.kinds = screen.Kinds(screen.Config{Backend: m.Backend, Mesh: "office"})
	return m
}

func (m *machine) fake(change func(own winSession) []winSession) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.change = change
}

// viewer is a session, and what its technician has seen.
type viewer struct {
	*screentest.Client
	done chan error // of Serve
	stop context.CancelFunc

	mu      sync.Mutex
	ready   *warrenv1.ScreenReady
	picture *image.NRGBA
	painted func(*image.NRGBA) // instead of keeping the picture
	cursor  *warrenv1.ScreenCursor
	notes   []words.Code
	offered []*warrenv1.ScreenDisplay
	coming  copies.Receiver
	copied  []copies.Content
	audit   []string
}

func (m *machine) open(t testing.TB, verb string, rights session.Rights) *viewer {
	t.Helper()
	payload, err := screen.Payload(&warrenv1.ScreenRequest{})
	if err != nil {
		t.Fatal(err)
	}
	technician, device, cut := sessiontest.Pipe()
	ctx, cancel := context.WithCancel(context.Background())
	v := &viewer{done: make(chan error, 1), stop: cancel}
	v.Client = screentest.NewClient(technician, screentest.Output{Event: v.event, Painted: func(_ tiles.Frame, p *image.NRGBA) {
		v.mu.Lock()
		defer v.mu.Unlock()
		if v.painted != nil {
			v.painted(p)
			return
		}
		v.picture = &image.NRGBA{Pix: slices.Clone(p.Pix), Stride: p.Stride, Rect: p.Rect}
	}})
	r := session.Request{ID: session.NewID(), Verb: verb, Technician: "tess", Reason: "the printer", Payload: payload, Rights: rights, Note: func(what string) {
		v.mu.Lock()
		defer v.mu.Unlock()
		v.audit = append(v.audit, what)
	}}
	var work sync.WaitGroup
	work.Go(func() {
		v.done <- m.kinds[slices.IndexFunc(m.kinds, func(k session.Kind) bool { return k.Verb() == verb })].Serve(ctx, device, r)
		device.Close()
	})
	work.Go(func() { _ = v.Run(ctx) })
	t.Cleanup(func() {
		cancel()
		cut()
		work.Wait()
	})
	return v
}

// control opens a session and waits for its first picture.
func (m *machine) control(t testing.TB, rights session.Rights) *viewer {
	t.Helper()
	v := m.open(t, screen.Control, rights)
	v.until(t, "a picture", func() bool { return v.picture != nil })
	return v
}

func (v *viewer) event(e *warrenv1.ScreenEvent) {
	v.mu.Lock()
	defer v.mu.Unlock()
	switch e := e.GetEvent().(type) {
	case *warrenv1.ScreenEvent_Ready:
		v.ready, v.picture = e.Ready, nil
	case *warrenv1.ScreenEvent_Cursor:
		v.cursor = e.Cursor
	case *warrenv1.ScreenEvent_Note:
		v.notes = append(v.notes, words.Code(e.Note.GetSaid().GetCode()))
	case *warrenv1.ScreenEvent_Displays:
		v.offered = e.Displays.GetDisplays()
	case *warrenv1.ScreenEvent_Clipboard:
		if whole, _ := v.coming.Add(e.Clipboard, maxCopy); whole.Data != nil {
			v.copied = append(v.copied, whole)
		}
	}
}

// until waits for what is true with v.mu held.
func (v *viewer) until(t testing.TB, what string, holds func() bool) {
	t.Helper()
	waittest.Until(t, what, func() bool {
		v.mu.Lock()
		defer v.mu.Unlock()
		if holds() {
			return true
		}
		if len(v.done) > 0 {
			t.Fatalf("no %s: the session has ended: %v", what, <-v.done)
		}
		return false
	})
}

// ends waits for the session's end.
func (v *viewer) ends(t *testing.T, want words.Code) {
	t.Helper()
	if err := waittest.Next(t, "the session's end", v.done); err == nil || !strings.Contains(err.Error(), want.Say().String()) {
		t.Fatalf("the session ends with %v, want %s", err, want)
	}
}

func (v *viewer) send(t *testing.T, all ...*warrenv1.ScreenInput) {
	t.Helper()
	for _, in := range all {
		if err := v.Input(t.Context(), in); err != nil {
			t.Fatal(err)
		}
	}
}

func key(code, name string, down bool, modifiers uint32) *warrenv1.ScreenInput {
	return &warrenv1.ScreenInput{Input: &warrenv1.ScreenInput_Key{Key: &warrenv1.ScreenKey{Code: code, Key: name, Down: down, Modifiers: modifiers}}}
}

func pointer(at image.Point, buttons uint32) *warrenv1.ScreenInput {
	return &warrenv1.ScreenInput{Input: &warrenv1.ScreenInput_Pointer{Pointer: &warrenv1.ScreenPointer{X: int32(at.X), Y: int32(at.Y), Buttons: buttons}}}
}

func special(name string) *warrenv1.ScreenInput {
	return &warrenv1.ScreenInput{Input: &warrenv1.ScreenInput_Special{Special: name}}
}

func text(s string) *warrenv1.ScreenInput {
	return &warrenv1.ScreenInput{Input: &warrenv1.ScreenInput_Text{Text: s}}
}

func middle(r image.Rectangle) image.Point { return r.Min.Add(r.Size().Div(2)) }

// keep saves a picture for people to look at, in the folder that WARREN_SHOTS names.
func keep(t *testing.T, name string, picture image.Image) {
	t.Helper()
	folder := os.Getenv("WARREN_SHOTS")
	if folder == "" {
		return
	}
	f, err := os.Create(filepath.Join(folder, name+".png"))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if err := png.Encode(f, picture); err != nil {
		t.Fatal(err)
	}
}
