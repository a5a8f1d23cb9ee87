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

// ourInput marks all that a helper injects, as its extra information.
const ourInput = 0x7772726e

// Flags of KEYBDINPUT and MOUSEINPUT.
const (
	keyExtended = 0x1
	keyUp       = 0x2
	keyUnicode  = 0x4

	mouseMove   = 0x0001
	mouseMoveTo = mouseMove | 0x4000 | 0x8000 // to a place on the virtual screen
	mouseWheel  = 0x0800
	mouseHWheel = 0x1000
)

// input is an INPUT. The union has the size of its largest member.
type input struct {
	keyboard uint32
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

// button is a bit of ScreenPointer's buttons as Windows has it.
type button struct {
	down uint32 // the flag; the next bit is for up
	data int32
	code uintptr // its virtual key
}

// buttons are left, middle, right, back and forward. Injected ones are swapped for a
// left-handed user like real ones, and the viewer's system has done that already.
func buttons() []button {
	all := []button{{0x2, 0, 1}, {0x20, 0, 4}, {0x8, 0, 2}, {0x80, 1, 5}, {0x80, 2, 6}}
	if metric(smSwapButton) != 0 {
		all[0], all[2] = all[2], all[0]
	}
	return all
}

// hands injects one technician's input. It has a thread of its own.
type hands struct {
	node     *reporter
	desktop  desktop
	keyboard vkey.Keyboard
	layout   layout
	buttons  uint32 // that are down
	lapsed   uint32 // that stay up until they are pressed anew
	queue    []input
}

// run does requests until there are no more, and then lets go of all. The capturer hears of
// what may change the screen.
func (h *hands) run(requests <-chan request, toCapturer chan<- request) {
	ownThread()
	for r := range requests {
		h.prepare()
		var err error
		switch r.Op {
		case opRest:
			h.rest()
		case opSweep:
			h.sweep(r.Buttons)
		default:
			err = h.take(r.Input)
		}
		h.flush()
		h.node.answer(r, err)
		select {
		case toCapturer <- request{Op: opInput}:
		default:
		}
	}
	h.prepare()
	h.release()
	h.flush()
}

// prepare finds where input goes now. On a desktop that cannot be entered it is lost.
func (h *hands) prepare() {
	_, _ = h.desktop.follow()
	thread, _ := windows.GetWindowThreadProcessId(windows.GetForegroundWindow(), nil)
	h.layout = layout(windows.GetKeyboardLayout(thread))
}

func (h *hands) flush() {
	if len(h.queue) > 0 {
		call(sendInput, uintptr(len(h.queue)), uintptr(unsafe.Pointer(&h.queue[0])), unsafe.Sizeof(input{}))
	}
	h.queue = h.queue[:0]
}

func (h *hands) take(encoded []byte) error {
	in := &warrenv1.ScreenInput{}
	if err := proto.Unmarshal(encoded, in); err != nil {
		return fmt.Errorf("decode input: %w", err)
	}
	// A node holds input back for its own questions. This is for those of another node on
	// the machine, which an on-screen keyboard would answer for our technician.
	if find(questionClass) != 0 {
		h.release()
		return nil
	}
	switch i := in.GetInput().(type) {
	case *warrenv1.ScreenInput_Key:
		h.strike(h.keyboard.Key(eventOf(i.Key), h.layout))
	case *warrenv1.ScreenInput_Special:
		events, _ := keys.Special(i.Special)
		for _, e := range events {
			h.strike(h.keyboard.Key(e, h.layout))
		}
	case *warrenv1.ScreenInput_Text:
		h.strike(h.keyboard.Text(i.Text))
	case *warrenv1.ScreenInput_Pointer:
		h.point(image.Pt(int(i.Pointer.GetX()), int(i.Pointer.GetY())), i.Pointer.GetButtons())
	case *warrenv1.ScreenInput_Wheel:
		h.strike(h.keyboard.Wake())
		h.turn(mouseHWheel, int(i.Wheel.GetDx()))
		h.turn(mouseWheel, -int(i.Wheel.GetDy()))
	case *warrenv1.ScreenInput_Release:
		h.release()
	}
	return nil
}

func (h *hands) strike(strokes []vkey.Stroke) {
	for _, s := range strokes {
		k := keyInput{scan: s.Unit, flags: keyUnicode, extra: ourInput}
		if s.Key != 0 {
			k.code = uint16(s.Key.Code())
			k.scan = h.layout.scanCode(s.Key)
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
		h.queue = append(h.queue, in)
	}
}

func (h *hands) mouse(m mouseInput) {
	m.extra = ourInput
	h.queue = append(h.queue, input{mouse: m})
}

// point moves to a pixel of the display, and has those buttons down there.
func (h *hands) point(at image.Point, held uint32) {
	size := virtualScreen().Size()
	// The screen is 65536 units wide and high, and the pixel's middle survives rounding.
	unit := func(pixel, of int) int32 { return int32(min((pixel<<16+1<<15)/max(of, 1), 0xffff)) }
	h.mouse(mouseInput{x: unit(at.X, size.X), y: unit(at.Y, size.Y), flags: mouseMoveTo})
	h.lapsed &= held
	if held &^= h.lapsed; held&^h.buttons != 0 {
		h.strike(h.keyboard.Wake())
	}
	h.hold(held)
}

func (h *hands) hold(held uint32) {
	for bit, b := range buttons() {
		switch was, is := h.buttons>>bit&1, held>>bit&1; {
		case is > was:
			h.mouse(mouseInput{flags: b.down, data: b.data})
		case is < was:
			h.mouse(mouseInput{flags: b.down << 1, data: b.data})
		}
	}
	h.buttons = held
}

// turn turns a wheel. Windows counts in 1/120 of a notch too.
func (h *hands) turn(wheel uint32, by int) {
	const most = 100 * 120
	if by != 0 {
		h.mouse(mouseInput{flags: wheel, data: int32(min(max(by, -most), most))})
	}
}

func (h *hands) release() {
	h.strike(h.keyboard.Release())
	h.hold(0)
	h.lapsed = 0
}

// rest lets go for a viewer that may come back with all of it in its hands. A button stays
// up until it is pressed anew: what lies under the pointer by then was not meant.
func (h *hands) rest() {
	strokes, held := h.keyboard.Rest()
	h.strike(strokes)
	switch {
	case h.buttons != 0:
		h.node.report(report{Note: words.LetGoOfButton.Say()})
	case held:
		h.node.report(report{Note: words.LetGoOfKey.Say()})
	}
	h.lapsed |= h.buttons
	h.hold(0)
}

// sweep lets go of what is down. Windows does not tell who has pressed it.
func (h *hands) sweep(buttonsToo bool) {
	var strokes []vkey.Stroke
	const (
		firstKey = 0x08
		anyShift = 0x10
		anyAlt   = 0x12
		packet   = 0xe7
	)
	for code := uintptr(firstKey); code < packet; code++ {
		if (code < anyShift || code > anyAlt) && isDown(code) { // those three have a left and a right one
			strokes = append(strokes, vkey.Stroke{Key: vkey.Of(uint8(code))})
		}
	}
	if len(strokes) > 0 { // Alt or the Windows key alone would open a menu
		h.strike([]vkey.Stroke{{Key: vkey.Unassigned, Down: true}, {Key: vkey.Unassigned}})
	}
	h.strike(strokes)
	for _, b := range buttons() {
		if buttonsToo && isDown(b.code) {
			h.mouse(mouseInput{flags: b.down << 1, data: b.data})
		}
	}
}

func isDown(code uintptr) bool { return call(getAsyncKeyState, code)&0x8000 != 0 }

// layout is a keyboard layout's handle, and a vkey.Layout.
type layout uintptr

func (l layout) scanCode(k vkey.Key) uint16 {
	return uint16(call(mapVirtualKeyEx, uintptr(k.Code()), 0, uintptr(l)))
}

// Labelled leaves out what takes AltGr.
func (l layout) Labelled(r rune) (key vkey.Key, shift, ok bool) {
	if r > 0xffff {
		return 0, false, false
	}
	found := uint16(call(vkKeyScanEx, uintptr(r), uintptr(l)))
	return vkey.Of(uint8(found)), found>>8 == 1, found != 0 && found>>8 <= 1
}

// Types tries the key out.
func (l layout) Types(key vkey.Key, shift bool, r rune) bool {
	const (
		vkShift   = 0x10
		vkCapital = 0x14
		keepState = 4
	)
	var state [256]byte
	state[vkCapital] = byte(call(getKeyState, vkCapital) & 1)
	if shift {
		state[vkShift] = 0x80
	}
	var text [8]uint16
	n := call(toUnicodeEx, uintptr(key.Code()), uintptr(l.scanCode(key)), uintptr(unsafe.Pointer(&state)),
		uintptr(unsafe.Pointer(&text)), uintptr(len(text)), keepState, uintptr(l))
	return int32(n) == 1 && rune(text[0]) == r
}
