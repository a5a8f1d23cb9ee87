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

// In a remote desktop session the viewer (the technician's browser page) sends key and pointer
// events. While anything is held down it also sends a heartbeat, ScreenHeld, twice a second. If the
// heartbeats stop, everything is released here, so that a broken connection leaves no key stuck.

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
	// Strike applies strokes in order. A stroke is the press or the release of one X keysym.
	Strike(strokes []keys.Stroke) error
	// Point moves the pointer to a pixel of the display, and then holds exactly these buttons,
	// which are the bits of ScreenPointer.
	Point(at image.Point, buttons uint32) error
	// Scroll turns the wheel. Each notch is the number of an X11 wheel button, 4 to 7.
	Scroll(notches []byte) error
}

// Hands applies one technician's input to a Device, and tracks which keys and buttons are down.
type Hands struct {
	device Device
	notify func(words.Sentence)

	mu              sync.Mutex    // the idle timer calls in from its own goroutine
	keyboard        keys.Symbolic // turns browser events into strokes, and tracks the modifiers
	wheel           screen.Wheel
	region          image.Rectangle // the part of the display that the viewer sees
	pointer         image.Point
	buttons         uint32
	timedOutButtons uint32      // buttons that stay up until they are pressed again
	idleTimer       *time.Timer // nil until the first ScreenHeld
}

// New returns Hands with nothing pressed. notify queues a message for the technician, and may be
// nil.
func New(device Device, notify func(words.Sentence)) *Hands {
	return &Hands{device: device, notify: notify}
}

// Look sets the region of the display that the viewer sees. Pointer positions are relative to it.
func (h *Hands) Look(region image.Rectangle) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.region = region
}

// Take applies one input from the viewer. It ignores clipboard input.
func (h *Hands) Take(ctx context.Context, in *warrenv1.ScreenInput) error {
	h.mu.Lock()
	defer h.mu.Unlock()

	if h.idleTimer != nil {
		h.idleTimer.Reset(Lapse)
	}

	switch input := in.GetInput().(type) {
	case *warrenv1.ScreenInput_Key:
		k := input.Key
		return h.device.Strike(h.keyboard.Key(keys.Event{Code: k.GetCode(), Key: k.GetKey(), Down: k.GetDown(), Flags: keys.Flags(k.GetModifiers())}))
	case *warrenv1.ScreenInput_Text:
		return h.typeText(ctx, input.Text)
	case *warrenv1.ScreenInput_Special: // a named key combination, such as "ctrl-alt-del"
		events, ok := keys.Special(input.Special)
		if !ok {
			return screen.Unable(words.NoSpecial.Say(input.Special))
		}

		var strokes []keys.Stroke
		for _, e := range events {
			strokes = append(strokes, h.keyboard.Key(e)...)
		}
		return h.device.Strike(strokes)
	case *warrenv1.ScreenInput_Pointer:
		p := input.Pointer
		offset := image.Pt(max(0, min(int(p.GetX()), h.region.Dx()-1)), max(0, min(int(p.GetY()), h.region.Dy()-1)))
		h.pointer = h.region.Min.Add(offset)

		// A button that was released by the timeout stays up until the viewer has released it too.
		h.timedOutButtons &= p.GetButtons()
		h.buttons = p.GetButtons() &^ h.timedOutButtons
		return h.device.Point(h.pointer, h.buttons)
	case *warrenv1.ScreenInput_Wheel:
		return h.device.Scroll(h.wheel.Turn(input.Wheel))
	case *warrenv1.ScreenInput_Held: // the first heartbeat turns the timeout on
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
