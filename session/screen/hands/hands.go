package hands

import (
	"context"
	"image"
	"slices"
	"sync"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/internal/retry"
	"warren/session/screen"
	"warren/session/screen/keys"
	"warren/session/screen/words"
)

const (
	// Lapse is how long a viewer that says ScreenHeld may be silent before its buttons
	// and modifiers come up.
	Lapse = 4 * time.Second
	// A text is typed with a pause after every few strokes: a server that emulates a
	// keyboard has a short queue.
	typedAtOnce = 16
	typingPause = 5 * time.Millisecond
)

// Device is a display's keyboard and pointer. Hands makes one call at a time, which may block.
type Device interface {
	// Strike presses and releases keysyms, in order.
	Strike(strokes []keys.Stroke) error
	// Point moves the pointer to a pixel of the display, and then holds exactly these buttons,
	// which are the bits of ScreenPointer.
	Point(at image.Point, buttons uint32) error
	// Scroll turns the wheel by the notches that screen.Wheel gives.
	Scroll(notches []byte) error
}

// Hands is what one technician holds on a Device.
type Hands struct {
	device Device
	say    func(words.Sentence)

	mu      sync.Mutex // the idle timer calls in from its own goroutine
	board   keys.Symbolic
	wheel   screen.Wheel
	region  image.Rectangle
	at      image.Point
	buttons uint32
	lapsed  uint32      // buttons that stay up until they are pressed anew
	idle    *time.Timer // from the first ScreenHeld on
}

// New returns Hands that hold nothing. say is screen.SeatOptions.Say.
func New(device Device, say func(words.Sentence)) *Hands {
	return &Hands{device: device, say: say}
}

// Look is screen.Seat.Look.
func (h *Hands) Look(region image.Rectangle) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.region = region
}

// Take is screen.Seat.Take for all input but the clipboard's.
func (h *Hands) Take(ctx context.Context, in *warrenv1.ScreenInput) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.idle != nil {
		h.idle.Reset(Lapse)
	}
	switch i := in.GetInput().(type) {
	case *warrenv1.ScreenInput_Key:
		k := i.Key
		return h.device.Strike(h.board.Key(keys.Event{Code: k.GetCode(), Key: k.GetKey(), Down: k.GetDown(), Flags: keys.Flags(k.GetModifiers())}))
	case *warrenv1.ScreenInput_Text:
		return h.typeText(ctx, i.Text)
	case *warrenv1.ScreenInput_Special:
		events, ok := keys.Special(i.Special)
		if !ok {
			return screen.Unable(words.NoSpecial.Say(i.Special))
		}
		var strokes []keys.Stroke
		for _, e := range events {
			strokes = append(strokes, h.board.Key(e)...)
		}
		return h.device.Strike(strokes)
	case *warrenv1.ScreenInput_Pointer:
		p := i.Pointer
		offset := image.Pt(max(0, min(int(p.GetX()), h.region.Dx()-1)), max(0, min(int(p.GetY()), h.region.Dy()-1)))
		h.at = h.region.Min.Add(offset)
		h.lapsed &= p.GetButtons()
		h.buttons = p.GetButtons() &^ h.lapsed
		return h.device.Point(h.at, h.buttons)
	case *warrenv1.ScreenInput_Wheel:
		return h.device.Scroll(h.wheel.Turn(i.Wheel))
	case *warrenv1.ScreenInput_Held:
		if h.idle == nil {
			h.idle = time.AfterFunc(Lapse, h.fallSilent)
		}
	case *warrenv1.ScreenInput_Release:
		h.lapsed = 0
		return h.release()
	}
	return nil
}

func (h *Hands) typeText(ctx context.Context, text string) error {
	// Apart from the text, so that no pause falls between a press and its release.
	if err := h.device.Strike(h.board.Release()); err != nil {
		return err
	}
	for strokes := range slices.Chunk(h.board.Text(text), typedAtOnce) {
		if err := h.device.Strike(strokes); err != nil {
			return err
		}
		if !retry.Pause(ctx, typingPause) {
			return context.Cause(ctx)
		}
	}
	return nil
}

// release lets go of all keys and buttons, h.mu held.
func (h *Hands) release() error {
	if err := h.device.Strike(h.board.Release()); err != nil || h.buttons == 0 {
		return err
	}
	h.buttons = 0
	return h.device.Point(h.at, h.buttons)
}

func (h *Hands) fallSilent() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.lapsed |= h.buttons
	if h.buttons != 0 && h.say != nil {
		h.say(words.LetGoOfButton.Say())
	}
	_ = h.release() // the display reports a broken connection
}

// Close lets go of all keys and buttons.
func (h *Hands) Close() {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.idle != nil {
		h.idle.Stop()
	}
	_ = h.release() // nothing is held where no display is
}
