package vnc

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
	// lapse is how long a viewer that says ScreenHeld may be silent before its buttons
	// and modifiers come up.
	lapse = 4 * time.Second
	// A text is typed with a pause after every few strokes: a server that emulates a
	// keyboard has a short queue.
	typedAtOnce = 16
	typingPause = 5 * time.Millisecond
	// plainButtons are left, middle and right. RFB's next bits are the wheel.
	plainButtons = 0b111
)

// seat sends one technician's input.
type seat struct {
	d       *display
	options screen.SeatOptions
	clip    clipboard

	mu      sync.Mutex // against idle
	board   keys.Symbolic
	wheel   screen.Wheel
	region  image.Rectangle
	at      image.Point
	buttons byte
	lapsed  byte        // buttons that stay up until they are pressed anew
	idle    *time.Timer // from the first ScreenHeld on
}

// Seat also takes over the cursor. For those who only watch, the server paints it.
func (d *display) Seat(_ context.Context, o screen.SeatOptions) (screen.Seat, error) {
	s := &seat{d: d, options: o}
	d.seat.Store(s)
	return s, d.accept(encodingCursor, encodingClipboard)
}

func (s *seat) say(note words.Sentence) {
	if s.options.Say != nil {
		s.options.Say(note)
	}
}

func (s *seat) Look(region image.Rectangle) { s.region = region }

func (s *seat) Take(ctx context.Context, in *warrenv1.ScreenInput) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.idle != nil {
		s.idle.Reset(lapse)
	}
	switch i := in.GetInput().(type) {
	case *warrenv1.ScreenInput_Key:
		k := i.Key
		return s.strike(s.board.Key(keys.Event{Code: k.GetCode(), Key: k.GetKey(), Down: k.GetDown(), Flags: keys.Flags(k.GetModifiers())}))
	case *warrenv1.ScreenInput_Text:
		return s.typeText(ctx, i.Text)
	case *warrenv1.ScreenInput_Special:
		events, ok := keys.Special(i.Special)
		if !ok {
			return screen.Unable(words.NoSpecial.Say(i.Special))
		}
		var strokes []keys.Stroke
		for _, e := range events {
			strokes = append(strokes, s.board.Key(e)...)
		}
		return s.strike(strokes)
	case *warrenv1.ScreenInput_Pointer:
		p := i.Pointer
		s.at = image.Pt(max(0, min(int(p.GetX()), s.region.Max.X-1)), max(0, min(int(p.GetY()), s.region.Max.Y-1)))
		s.lapsed &= byte(p.GetButtons())
		s.buttons = byte(p.GetButtons()) & plainButtons &^ s.lapsed
		return s.d.c.send(pointerEvent, s.buttons, s.at)
	case *warrenv1.ScreenInput_Wheel:
		var clicks []any
		for _, button := range s.wheel.Turn(i.Wheel) {
			clicks = append(clicks, pointerEvent, s.buttons|1<<(button-1), s.at, pointerEvent, s.buttons, s.at)
		}
		return s.d.c.send(clicks...)
	case *warrenv1.ScreenInput_Clipboard:
		return s.copyIn(i.Clipboard)
	case *warrenv1.ScreenInput_Held:
		if s.idle == nil {
			s.idle = time.AfterFunc(lapse, s.fallSilent)
		}
	case *warrenv1.ScreenInput_Release:
		s.lapsed = 0
		return s.release()
	}
	return nil
}

func (s *seat) strike(strokes []keys.Stroke) error {
	var events []any
	for _, one := range strokes {
		events = append(events, keyEvent, one.Op == keys.Press, [2]byte{}, uint32(one.Keysym))
	}
	return s.d.c.send(events...)
}

func (s *seat) typeText(ctx context.Context, text string) error {
	// Apart from the text, so that no pause falls between a press and its release.
	if err := s.strike(s.board.Release()); err != nil {
		return err
	}
	for strokes := range slices.Chunk(s.board.Text(text), typedAtOnce) {
		if err := s.strike(strokes); err != nil {
			return err
		}
		if !retry.Pause(ctx, typingPause) {
			return context.Cause(ctx)
		}
	}
	return nil
}

// release lets go of all keys and buttons, s.mu held.
func (s *seat) release() error {
	if err := s.strike(s.board.Release()); err != nil || s.buttons == 0 {
		return err
	}
	s.buttons = 0
	return s.d.c.send(pointerEvent, s.buttons, s.at)
}

func (s *seat) fallSilent() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.buttons != 0 {
		s.lapsed |= s.buttons
		s.say(words.LetGoOfButton.Say())
	}
	_ = s.release() // the reader reports a broken connection
}

func (s *seat) Close() error {
	s.d.seat.Store(nil)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.idle != nil {
		s.idle.Stop()
	}
	_ = s.release() // nothing is held where no server is
	return nil
}
