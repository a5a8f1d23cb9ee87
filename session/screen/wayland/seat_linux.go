package wayland

import (
	"context"
	"image"
	"sync"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/session/screen"
	"warren/session/screen/copies"
	"warren/session/screen/hands"
	"warren/session/screen/keys"
	"warren/session/screen/wayland/compositor"
	"warren/session/screen/words"
)

// seat hands one technician's input to the helper, and enforces the clipboard's rights.
type seat struct {
	*hands.Hands
	d       *display
	options screen.SeatOptions
	coming  copies.Receiver

	copied chan copies.Content // on the device; the newest wins
	quit   chan struct{}
	work   sync.WaitGroup
}

// Seat takes effect with the first Layout, which follows it.
func (d *display) Seat(_ context.Context, o screen.SeatOptions) (screen.Seat, error) {
	s := &seat{d: d, options: o, copied: make(chan copies.Content, 1), quit: make(chan struct{})}
	s.Hands = hands.New(s, o.Say)
	d.options.Control = true
	d.options.CopyOut = o.Request.Rights.ClipboardOut
	d.mu.Lock()
	defer d.mu.Unlock()
	d.seat = s
	s.work.Go(s.send)
	return s, nil
}

func (s *seat) do(r request) error {
	_, err := s.d.helper.ask(r)
	return err
}

func (s *seat) Strike(strokes []keys.Stroke) error {
	if len(strokes) == 0 {
		return nil
	}
	return s.do(request{Op: opStrike, Strokes: strokes})
}

func (s *seat) Point(at image.Point, buttons uint32) error {
	return s.do(request{Op: opPoint, At: at, Buttons: buttons})
}

func (s *seat) Scroll(notches []byte) error {
	return s.do(request{Op: opScroll, Notches: notches})
}

func (s *seat) Clipboard() (in, out bool) {
	r := s.options.Request.Rights
	return r.ClipboardIn, r.ClipboardOut
}

func (s *seat) Take(ctx context.Context, in *warrenv1.ScreenInput) error {
	if err := s.Hands.Take(ctx, in); err != nil || in.GetClipboard() == nil {
		return err
	}
	if allowed, _ := s.Clipboard(); !allowed {
		return screen.Unable(words.NoCopyIn.Say())
	}
	whole, err := s.coming.Add(in.GetClipboard(), compositor.MaxCopy)
	if whole.Data == nil {
		return err
	}
	// The helper has the copy from here on, whatever it answers.
	s.audit(whole.Describe("to the device"))
	return s.do(request{Op: opCopy, Copy: whole})
}

func (s *seat) audit(what string) {
	if note := s.options.Request.Note; note != nil {
		note(what)
	}
}

// hear takes what of a report is for the seat, and does not block.
func (s *seat) hear(r report) {
	if r.Note.Code != "" && s.options.Say != nil {
		s.options.Say(r.Note)
	}
	if _, allowed := s.Clipboard(); allowed && len(r.Copy.Data) > 0 {
		select {
		case <-s.copied:
		default:
		}
		s.copied <- r.Copy
	}
}

// send emits what is copied on the device, until Close.
func (s *seat) send() {
	var sent copies.Rate
	for {
		select {
		case <-s.quit:
			return
		case c := <-s.copied:
			if !sent.Take(time.Now()) {
				continue
			}
			s.audit(c.Describe("from the device"))
			if c.Send(s.options.Emit) != nil {
				return
			}
		}
	}
}

func (s *seat) Close() error {
	s.d.mu.Lock()
	s.d.seat = nil
	s.d.mu.Unlock()
	close(s.quit)
	s.work.Wait()
	s.Hands.Close()
	return nil
}
