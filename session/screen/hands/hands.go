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
	// Lapse is how long a viewer that sends ScreenHeld heartbeats may be silent before its buttons
	// and modifiers are released.
	Lapse = 4 * time.Second
	// A text is typed with a pause after every few strokes: a server that emulates a
	// keyboard has a short queue.
	strokesPerBatch = 16
	typingPause     = 5 * time.Millisecond
)

// Device is a display's keyboard and pointer. Hands makes one call at a time, which may block.
type Device interface {
	// Strike presses and releases keysyms, in order.
	Strike(strokes []keys.Stroke) error
	// Point moves the pointer to a pixel of the display, and then holds exactly these buttons,
	// which are the bits of ScreenPointer.
	Point(at image.Point, buttons uint32) error
	// Scroll turns the wheel by the notches that screen.Wheel.Turn returns.
	Scroll(notches []byte) error
}

// Hands applies one technician's input to a Device, and tracks which keys and buttons are down.
type Hands struct {
	device Device
	notify func(words.Sentence)

	mu              sync.Mutex // the idle timer calls in from its own goroutine
	keyboard        keys.Symbolic
	wheel           screen.Wheel
	region          image.Rectangle
	pointer         image.Point
	buttons         uint32
	timedOutButtons uint32      // buttons that stay up until they are pressed again
	idleTimer       *time.Timer // nil until the first ScreenHeld
}

// New returns Hands with nothing pressed. notify queues a message for the viewer, like
// screen.SeatOptions.Say, and may be nil.
func New(device Device, notify func(words.Sentence)) *Hands {
	return &Hands{device: device, notify: notify}
}

// Look sets the region of the display that the viewer sees. Pointer positions are relative to it.
func (h *Hands) Look(region image.Rectangle) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.region = region
}

// Take applies one input from the viewer, like screen.Seat.Take. It ignores clipboard input.
func (h *Hands) Take(ctx context.Context, in *warrenv1.ScreenInput) error {
	h.mu.Lock()
	defer h.mu.Unlock()

	if h.idleTimer != nil {
		h.idleTimer.Reset(Lapse)
	}

	switch i := in.GetInput().(type) {
	case *warrenv1.ScreenInput_Key:
		k := i.Key
		return h.device.Strike(h.keyboard.Key(keys.Event{Code: k.GetCode(), Key: k.GetKey(), Down: k.GetDown(), Flags: keys.Flags(k.GetModifiers())}))
	case *warrenv1.ScreenInput_Text:
		return h.typeText(ctx, i.Text)
	case *warrenv1.ScreenInput_Special:
		events, ok := keys.Special(i.Special)
		if !ok {
			return screen.Unable(words.NoSpecial.Say(i.Special))
		}

		var strokes []keys.Stroke
		for _, e := range events {
			strokes = append(strokes, h.keyboard.Key(e)...)
		}
		return h.device.Strike(strokes)
	case *warrenv1.ScreenInput_Pointer:
		p := i.Pointer
		offset := image.Pt(max(0, min(int(p.GetX()), h.region.Dx()-1)), max(0, min(int(p.GetY()), h.region.Dy()-1)))
		h.pointer = h.region.Min.Add(offset)
		h.timedOutButtons &= p.GetButtons()
		h.buttons = p.GetButtons() &^ h.timedOutButtons
		return h.device.Point(h.pointer, h.buttons)
	case *warrenv1.ScreenInput_Wheel:
		return h.device.Scroll(h.wheel.Turn(i.Wheel))
	case *warrenv1.ScreenInput_Held:
		if h.idleTimer == nil {
			h.idleTimer = time.AfterFunc(Lapse, h.releaseAfterSilence)
		}
	case *warrenv1.ScreenInput_Release:
		h.timedOutButtons = 0
		return h.releaseAll()
	}
	return nil
}

func (h *Hands) typeText(ctx context.Context, text string) error {
	// Release the modifiers separately, so that no pause falls between a press and its release.
	if err := h.device.Strike(h.keyboard.Release()); err != nil {
		return err
	}

	for strokes := range slices.Chunk(h.keyboard.Text(text), strokesPerBatch) {
		if err := h.device.Strike(strokes); err != nil {
			return err
		}
		if !retry.Pause(ctx, typingPause) {
			return context.Cause(ctx)
		}
	}
	return nil
}

// releaseAll releases all keys and buttons. The caller holds h.mu.
func (h *Hands) releaseAll() error {
	if err := h.device.Strike(h.keyboard.Release()); err != nil || h.buttons == 0 {
		return err
	}
	h.buttons = 0
	return h.device.Point(h.pointer, h.buttons)
}

// releaseAfterSilence runs when the viewer has been silent for Lapse.
func (h *Hands) releaseAfterSilence() {
	h.mu.Lock()
	defer h.mu.Unlock()

	h.timedOutButtons |= h.buttons
	if h.buttons != 0 && h.notify != nil {
		h.notify(words.LetGoOfButton.Say())
	}
	_ = h.releaseAll() // the display reports a broken connection
}

// Close releases all keys and buttons.
func (h *Hands) Close() {
	h.mu.Lock()
	defer h.mu.Unlock()

	if h.idleTimer != nil {
		h.idleTimer.Stop()
	}
	_ = h.releaseAll() // if the display is gone, nothing is left to release
}
