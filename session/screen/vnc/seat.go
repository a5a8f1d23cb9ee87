package vnc

import (
	"context"
	"image"

	warrenv1 "warren/api/warren/v1"
	"warren/session/screen"
	"warren/session/screen/hands"
	"warren/session/screen/keys"
	"warren/session/screen/words"
)

// plainButtons are left, middle and right. RFB's next bits are the wheel.
const plainButtons = 0b111

// seat sends one technician's input.
type seat struct {
	*hands.Hands
	d       *display
	options screen.SeatOptions
	clip    clipboard

	// The last pointer event, which the wheel's events repeat.
	at      image.Point
	buttons byte
}

func newSeat(d *display, o screen.SeatOptions) *seat {
	s := &seat{d: d, options: o}
	s.Hands = hands.New(s, o.Say)
	return s
}

// Seat also takes over the cursor. For those who only watch, the server paints it.
func (d *display) Seat(_ context.Context, o screen.SeatOptions) (screen.Seat, error) {
	s := newSeat(d, o)
	d.seat.Store(s)
	return s, d.accept(encodingCursor, encodingClipboard)
}

func (s *seat) say(note words.Sentence) {
	if s.options.Say != nil {
		s.options.Say(note)
	}
}

func (s *seat) Take(ctx context.Context, in *warrenv1.ScreenInput) error {
	if err := s.Hands.Take(ctx, in); err != nil || in.GetClipboard() == nil {
		return err
	}
	return s.copyIn(in.GetClipboard())
}

func (s *seat) Strike(strokes []keys.Stroke) error {
	var events []any
	for _, one := range strokes {
		events = append(events, keyEvent, one.Op == keys.Press, [2]byte{}, s.keysym(one))
	}
	return s.d.c.send(events...)
}

// keysym makes the Alt key a Mac's Option key. Otherwise there would be none, and
// Alt+Delete would move files to the Trash.
func (s *seat) keysym(stroke keys.Stroke) uint32 {
	const (
		metaLeft = 0xffe7
		altLeft  = 0xffe9
		altRight = 0xffea
	)
	keysym := uint32(stroke.Keysym)
	if s.d.altIsCommand && (keysym == altLeft || keysym == altRight) {
		return keysym - altLeft + metaLeft
	}
	return keysym
}

func (s *seat) Point(at image.Point, buttons uint32) error {
	s.at = at
	s.buttons = byte(buttons) & plainButtons
	return s.d.c.send(pointerEvent, s.buttons, s.at)
}

func (s *seat) Scroll(notches []byte) error {
	var clicks []any
	for _, button := range notches {
		clicks = append(clicks, pointerEvent, s.buttons|1<<(button-1), s.at, pointerEvent, s.buttons, s.at)
	}
	return s.d.c.send(clicks...)
}

func (s *seat) Close() error {
	s.d.seat.Store(nil)
	s.Hands.Close()
	return nil
}
