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

// seat sends one technician's input to a VNC server. The embedded Hands tracks what is pressed, and
// calls Strike for keys, Point for the pointer and Scroll for the wheel.
type seat struct {
	*hands.Hands
	display *display
	options screen.SeatOptions
	clip    clipboard

	// The last pointer event, which the wheel's events repeat.
	at      image.Point
	buttons byte
}

func newSeat(d *display, o screen.SeatOptions) *seat {
	s := &seat{display: d, options: o}
	s.Hands = hands.New(s, o.Say)
	return s
}

// Seat implements screen.Display. It also asks the server to send the cursor's shape separately; in
// a view-only session the server draws the cursor into the picture.
func (d *display) Seat(_ context.Context, o screen.SeatOptions) (screen.Seat, error) {
	s := newSeat(d, o)
	d.seat.Store(s)
	return s, d.sendEncodings(encodingCursor, encodingClipboard)
}

func (s *seat) notifyViewer(note words.Sentence) {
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
	for _, stroke := range strokes {
		events = append(events, keyEvent, stroke.Op == keys.Press, [2]byte{}, s.serverKeysym(stroke))
	}
	return s.display.conn.send(events...)
}

// serverKeysym returns the keysym to send. For a Mac it turns Alt into Option. Otherwise there
// would be no Option key, and Alt+Delete would move files to the Trash.
func (s *seat) serverKeysym(stroke keys.Stroke) uint32 {
	const (
		metaLeft = 0xffe7
		altLeft  = 0xffe9
		altRight = 0xffea
	)

	keysym := uint32(stroke.Keysym)
	if s.display.altIsCommand && (keysym == altLeft || keysym == altRight) {
		return keysym - altLeft + metaLeft
	}
	return keysym
}

func (s *seat) Point(at image.Point, buttons uint32) error {
	s.at = at
	s.buttons = byte(buttons) & plainButtons
	return s.display.conn.send(pointerEvent, s.buttons, s.at)
}

func (s *seat) Scroll(notches []byte) error {
	var clicks []any
	for _, button := range notches {
		clicks = append(clicks, pointerEvent, s.buttons|1<<(button-1), s.at, pointerEvent, s.buttons, s.at)
	}
	return s.display.conn.send(clicks...)
}

func (s *seat) Close() error {
	s.display.seat.Store(nil)
	s.Hands.Close()
	return nil
}
