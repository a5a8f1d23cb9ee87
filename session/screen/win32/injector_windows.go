package win32

import (
	"fmt"
	"image"
	"unsafe"

	"golang.org/x/sys/windows"
	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
	"warren/session/screen/keys"
	"warren/session/screen/win32/vkey"
	"warren/session/screen/words"
)

// This file injects the input from a viewer (a remote technician's page) with SendInput. It runs in
// the helper, a process inside the Windows session, which takes requests from the node (warren's
// service). A stroke is the press or the release of one key.

// injectedMark is the extra information that marks all input that a helper injects.
const injectedMark = 0x7772726e

// Flags of KEYBDINPUT and MOUSEINPUT.
const (
	keyExtended = 0x1
	keyUp       = 0x2
	keyUnicode  = 0x4

	mouseMove   = 0x0001
	mouseMoveTo = mouseMove | 0x4000 | 0x8000 // to an absolute position on the virtual screen
	mouseWheel  = 0x0800
	mouseHWheel = 0x1000
)

// input is the INPUT structure of SendInput. Its union is declared as the largest member, mouse.
type input struct {
	keyboard uint32 // the type: 1 for a key, 0 for the mouse
	mouse    mouseInput
}

type mouseInput struct {
	x, y, data int32
	flags      uint32
	_          uint32
	extra      uintptr
}

type keyInput struct {
	code, scan uint16
	flags      uint32
	_          uint32
	extra      uintptr
}

// button describes how Windows represents a mouse button.
type button struct {
	down uint32 // the flag for a press; the next higher bit is the flag for a release
	data int32
	code uintptr // its virtual key
}

// mouseButtons returns left, middle, right, back and forward, the order of ScreenPointer's bits.
// For a left-handed user Windows swaps injected buttons too. That is undone here, because the
// viewer's system has already applied the technician's own setting.
func mouseButtons() []button {
	all := []button{{0x2, 0, 1}, {0x20, 0, 4}, {0x8, 0, 2}, {0x80, 1, 5}, {0x80, 2, 6}}
	if systemMetric(smSwapButton) != 0 {
		all[0], all[2] = all[2], all[0]
	}
	return all
}

// injector injects one technician's input. It runs in the helper process, on its own thread.
type injector struct {
	node            *reporter
	desktop         desktop
	keyboard        vkey.Keyboard // turns browser events into strokes
	layout          layout
	buttons         uint32 // the buttons that are down
	timedOutButtons uint32 // buttons that stay up until they are pressed again
	queue           []input
}

// run handles requests until the channel closes, and then releases all keys and buttons. It
// notifies the capturer after each request, since input may change the screen.
func (inj *injector) run(requests <-chan request, toCapturer chan<- request) {
	lockToThread()
	for r := range requests {
		inj.followFocus()
		var err error
		switch r.Op {
		case opSuspendInput:
			inj.suspendInput()
		case opReleaseStuck:
			inj.releaseStuckInput(r.Buttons)
		default:
			err = inj.queueInput(r.Input)
		}

		inj.flush()
		inj.node.sendResponse(r, err)
		select {
		case toCapturer <- request{Op: opInput}:
		default:
		}
	}

	inj.followFocus()
	inj.releaseAll()
	inj.flush()
}

// followFocus moves to the input desktop, and reads the foreground window's keyboard layout. If the
// desktop cannot be entered, the input is lost.
func (inj *injector) followFocus() {
	_, _ = inj.desktop.followInput()
	thread, _ := windows.GetWindowThreadProcessId(windows.GetForegroundWindow(), nil)
	inj.layout = layout(windows.GetKeyboardLayout(thread))
}

func (inj *injector) flush() {
	if len(inj.queue) > 0 {
		callProc(sendInput, uintptr(len(inj.queue)), uintptr(unsafe.Pointer(&inj.queue[0])), unsafe.Sizeof(input{}))
	}
	inj.queue = inj.queue[:0]
}

func (inj *injector) queueInput(encoded []byte) error {
	in := &warrenv1.ScreenInput{}
	if err := proto.Unmarshal(encoded, in); err != nil {
		return fmt.Errorf("decode input: %w", err)
	}

	// Inject nothing while a consent dialog is open, or the technician could answer it through an
	// on-screen keyboard. The node pauses input for its own dialogs; this covers another node's.
	if findWindowByClass(consentDialogClass) != 0 {
		inj.releaseAll()
		return nil
	}

	switch i := in.GetInput().(type) {
	case *warrenv1.ScreenInput_Key:
		inj.queueStrokes(inj.keyboard.Key(eventOf(i.Key), inj.layout))
	case *warrenv1.ScreenInput_Special: // a named key combination; the node has checked the name
		events, _ := keys.Special(i.Special)
		for _, e := range events {
			inj.queueStrokes(inj.keyboard.Key(e, inj.layout))
		}
	case *warrenv1.ScreenInput_Text:
		inj.queueStrokes(inj.keyboard.Text(i.Text))
	case *warrenv1.ScreenInput_Pointer:
		inj.queuePointer(image.Pt(int(i.Pointer.GetX()), int(i.Pointer.GetY())), i.Pointer.GetButtons())
	case *warrenv1.ScreenInput_Wheel:
		inj.restoreModifiers()
		inj.queueWheel(mouseHWheel, int(i.Wheel.GetDx()))
		inj.queueWheel(mouseWheel, -int(i.Wheel.GetDy()))
	case *warrenv1.ScreenInput_Release:
		inj.releaseAll()
	}
	return nil
}

func (inj *injector) queueStrokes(strokes []vkey.Stroke) {
	for _, s := range strokes {
		// A stroke without a key types one UTF-16 code unit.
		k := keyInput{scan: s.Unit, flags: keyUnicode, extra: injectedMark}
		if s.Key != 0 {
			k.code = uint16(s.Key.Code())
			k.scan = inj.layout.scanCode(s.Key)
			k.flags = 0
		}
		if s.Key&vkey.Extended != 0 {
			k.flags |= keyExtended
		}
		if !s.Down {
			k.flags |= keyUp
		}

		in := input{keyboard: 1}
		*(*keyInput)(unsafe.Pointer(&in.mouse)) = k
		inj.queue = append(inj.queue, in)
	}
}

func (inj *injector) queueMouse(m mouseInput) {
	m.extra = injectedMark
	inj.queue = append(inj.queue, input{mouse: m})
}

// queuePointer moves the pointer to a pixel of the display, and then sets the buttons.
func (inj *injector) queuePointer(at image.Point, pressed uint32) {
	size := virtualScreen().Size()
	// The screen is 65536 units wide and high. Aiming at the pixel's centre avoids rounding errors.
	unit := func(pixel, of int) int32 { return int32(min((pixel<<16+1<<15)/max(of, 1), 0xffff)) }
	inj.queueMouse(mouseInput{x: unit(at.X, size.X), y: unit(at.Y, size.Y), flags: mouseMoveTo})

	// A button that suspendInput released stays up until the technician has released it too.
	inj.timedOutButtons &= pressed
	pressed &^= inj.timedOutButtons
	if pressed&^inj.buttons != 0 { // a new press
		inj.restoreModifiers()
	}
	inj.setButtons(pressed)
}

func (inj *injector) setButtons(pressed uint32) {
	for bit, b := range mouseButtons() {
		switch was, is := inj.buttons>>bit&1, pressed>>bit&1; {
		case is > was:
			inj.queueMouse(mouseInput{flags: b.down, data: b.data})
		case is < was:
			inj.queueMouse(mouseInput{flags: b.down << 1, data: b.data})
		}
	}
	inj.buttons = pressed
}

// queueWheel turns a wheel. Like the viewer, Windows counts in 1/120 of a notch.
func (inj *injector) queueWheel(wheel uint32, by int) {
	const limit = 100 * 120
	if by != 0 {
		inj.queueMouse(mouseInput{flags: wheel, data: int32(min(max(by, -limit), limit))})
	}
}

func (inj *injector) releaseAll() {
	inj.queueStrokes(inj.keyboard.Release())
	inj.setButtons(0)
	inj.timedOutButtons = 0
}

// suspendInput releases everything for a silent viewer that may return still holding it. A button
// stays up until it is pressed again, because something else may be under the pointer by then.
func (inj *injector) suspendInput() {
	strokes, keyWasDown := inj.keyboard.Rest() // releases all keys, but remembers the modifiers
	inj.queueStrokes(strokes)

	// Tell the technician what was released.
	switch {
	case inj.buttons != 0:
		inj.node.sendReport(report{Note: words.LetGoOfButton.Say()})
	case keyWasDown:
		inj.node.sendReport(report{Note: words.LetGoOfKey.Say()})
	}

	inj.timedOutButtons |= inj.buttons
	inj.setButtons(0)
}

// restoreModifiers presses the modifiers that suspendInput released.
func (inj *injector) restoreModifiers() { inj.queueStrokes(inj.keyboard.Wake()) }

// releaseStuckInput releases every key that is down, since Windows does not say who pressed it.
func (inj *injector) releaseStuckInput(buttonsToo bool) {
	var strokes []vkey.Stroke
	const (
		firstKey = 0x08
		anyShift = 0x10
		anyAlt   = 0x12
		packet   = 0xe7
	)
	for code := uintptr(firstKey); code < packet; code++ {
		isSideless := code >= anyShift && code <= anyAlt // released by their left and right codes
		if !isSideless && isDown(code) {
			strokes = append(strokes, vkey.Stroke{Key: vkey.Of(uint8(code))})
		}
	}

	// Tap a meaningless key first, because releasing Alt or the Windows key alone opens a menu.
	if len(strokes) > 0 {
		inj.queueStrokes([]vkey.Stroke{{Key: vkey.Unassigned, Down: true}, {Key: vkey.Unassigned}})
	}
	inj.queueStrokes(strokes)

	for _, b := range mouseButtons() {
		if buttonsToo && isDown(b.code) {
			inj.queueMouse(mouseInput{flags: b.down << 1, data: b.data})
		}
	}
}

func isDown(code uintptr) bool { return callProc(getAsyncKeyState, code)&0x8000 != 0 }

// layout is the handle of a keyboard layout. It implements vkey.Layout.
type layout uintptr

func (l layout) scanCode(k vkey.Key) uint16 {
	return uint16(callProc(mapVirtualKeyEx, uintptr(k.Code()), 0, uintptr(l)))
}

// Labelled returns the key that has r on it. It ignores characters that need AltGr.
func (l layout) Labelled(r rune) (key vkey.Key, shift, ok bool) {
	if r > 0xffff {
		return 0, false, false
	}
	found := uint16(callProc(vkKeyScanEx, uintptr(r), uintptr(l)))
	modifiers := found >> 8 // 0 is none, 1 is Shift
	return vkey.Of(uint8(found)), modifiers == 1, found != 0 && modifiers <= 1
}

// Types reports whether key types r, by having Windows translate it.
func (l layout) Types(key vkey.Key, shift bool, r rune) bool {
	const (
		vkShift   = 0x10
		vkCapital = 0x14
		keepState = 4
	)
	var state [256]byte
	state[vkCapital] = byte(callProc(getKeyState, vkCapital) & 1)
	if shift {
		state[vkShift] = 0x80
	}

	var text [8]uint16
	n := callProc(toUnicodeEx, uintptr(key.Code()), uintptr(l.scanCode(key)), uintptr(unsafe.Pointer(&state)),
		uintptr(unsafe.Pointer(&text)), uintptr(len(text)), keepState, uintptr(l))
	return int32(n) == 1 && rune(text[0]) == r
}
