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

// seat is the keyboard, pointer and clipboard of a remote desktop session on Wayland. It passes the
// input from the viewer (the technician's page) to the helper process, which injects it as the
// desktop's user, and it enforces the clipboard rights. The embedded Hands tracks what is pressed,
// and calls Strike for keys, Point for the pointer and Scroll for the wheel.
type seat struct {
	*hands.Hands
	display  *display
	options  screen.SeatOptions // its Say shows the viewer a message, and its Emit sends an event
	receiver copies.Receiver    // reassembles the clipboard content that the viewer sends in parts

	copied     chan copies.Content // content copied on the device; the newest wins
	quit       chan struct{}
	goroutines sync.WaitGroup
}

// Seat implements screen.Display. Input starts to work when the session next calls Layout, which
// sends d.options to the helper.
func (d *display) Seat(_ context.Context, o screen.SeatOptions) (screen.Seat, error) {
	s := &seat{display: d, options: o, copied: make(chan copies.Content, 1), quit: make(chan struct{})}
	s.Hands = hands.New(s, o.Say)
	d.options.Control = true
	d.options.CopyOut = o.Request.Rights.ClipboardOut

	d.mu.Lock()
	defer d.mu.Unlock()
	d.seat = s
	s.goroutines.Go(s.sendCopies)
	return s, nil
}

func (s *seat) callHelper(r request) error {
	_, err := s.display.helper.sendWithTimeout(r)
	return err
}

func (s *seat) Strike(strokes []keys.Stroke) error {
	if len(strokes) == 0 {
		return nil
	}
	return s.callHelper(request{Op: opKeys, Strokes: strokes})
}

func (s *seat) Point(at image.Point, buttons uint32) error {
	return s.callHelper(request{Op: opPoint, At: at, Buttons: buttons})
}

func (s *seat) Scroll(notches []byte) error {
	return s.callHelper(request{Op: opScroll, Notches: notches})
}

// Clipboard reports whether the policy allows copying to the device (in), and from it (out).
func (s *seat) Clipboard() (in, out bool) {
	r := s.options.Request.Rights
	return r.ClipboardIn, r.ClipboardOut
}

// Take applies one input from the viewer. Hands handles everything except the clipboard.
func (s *seat) Take(ctx context.Context, in *warrenv1.ScreenInput) error {
	if err := s.Hands.Take(ctx, in); err != nil || in.GetClipboard() == nil {
		return err
	}

	if allowed, _ := s.Clipboard(); !allowed {
		return screen.Unable(words.NoCopyIn.Say())
	}
	whole, err := s.receiver.Add(in.GetClipboard(), compositor.MaxCopy)
	if whole.Data == nil { // the part was refused or, if err is nil, more parts will follow
		return err
	}

	// Audit first, because the helper has the content whatever it responds.
	s.recordAudit(whole.Describe("to the device"))
	return s.callHelper(request{Op: opCopy, Copy: whole})
}

func (s *seat) recordAudit(what string) {
	if note := s.options.Request.Note; note != nil {
		note(what)
	}
}

// handleReport passes a helper's notes and clipboard content on to the viewer. It does not block.
func (s *seat) handleReport(r report) {
	if r.Note.Code != "" && s.options.Say != nil {
		s.options.Say(r.Note)
	}

	if _, allowed := s.Clipboard(); allowed && len(r.Copy.Data) > 0 {
		select {
		case <-s.copied: // discard older content that has not been sent
		default:
		}
		s.copied <- r.Copy
	}
}

// sendCopies sends the content that is copied on the device to the viewer, until Close.
func (s *seat) sendCopies() {
	var rate copies.Rate
	for {
		select {
		case <-s.quit:
			return
		case c := <-s.copied:
			if !rate.Take(time.Now()) {
				rate.ReportDropped(time.Now(), s.options.Say)
				continue
			}
			s.recordAudit(c.Describe("from the device"))
			if c.Send(s.options.Emit) != nil {
				return
			}
		}
	}
}

func (s *seat) Close() error {
	s.display.mu.Lock()
	s.display.seat = nil
	s.display.mu.Unlock()

	close(s.quit)
	s.goroutines.Wait()
	s.Hands.Close()
	return nil
}
