package win32

import (
	"context"
	"errors"
	"fmt"
	"image"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
	"warren/internal/retry"
	"warren/session"
	"warren/session/screen"
	"warren/session/screen/copies"
	"warren/session/screen/keys"
	"warren/session/screen/win32/vkey"
	"warren/session/screen/words"
)

const (
	// heldTimeout is how long a viewer that sends ScreenHeld heartbeats may be silent before its
	// keys and buttons are released.
	heldTimeout = 4 * time.Second
	// maxTyped limits a text, in bytes. It is typed in batches with a pause in between, since a
	// program's input queue is short.
	maxTyped      = 64 << 10
	runesPerBatch = 32
	typingPause   = 10 * time.Millisecond
	// maxCopy limits one clipboard transfer, in bytes.
	maxCopy = 8 << 20
)

// seat is the keyboard, pointer and clipboard of a remote desktop on Windows. It runs in the node
// (warren's service), validates the input from the viewer (the technician's page), and passes it to
// the helper process that injects it in the Windows session. It implements screen.Seat.
type seat struct {
	display   *display
	options   screen.SeatOptions // its Say shows the viewer a message, and its Emit sends an event
	region    image.Rectangle
	receiver  copies.Receiver // reassembles the clipboard content that the viewer sends in parts
	idleTimer *time.Timer     // nil until the first ScreenHeld

	copied     chan copies.Content // content copied on the device; the newest wins
	quit       chan struct{}
	goroutines sync.WaitGroup
}

// Seat implements screen.Display. It first releases all keys, unless another technician may be
// holding them, because a node that was killed together with its helper leaves them down.
func (d *display) Seat(ctx context.Context, o screen.SeatOptions) (screen.Seat, error) {
	s := &seat{display: d, options: o, copied: make(chan copies.Content, 1), quit: make(chan struct{})}
	d.mu.Lock()
	d.seat = s
	d.hadSeat = true
	d.mu.Unlock()
	s.goroutines.Go(s.sendCopies)

	var err error
	if d.backend.seatCount.Add(1) == 1 {
		err = s.callHelper(ctx, request{Op: opReleaseStuck})
	}
	if _, out := s.Clipboard(); out && err == nil {
		err = s.callHelper(ctx, request{Op: opWatchClipboard})
	}
	if err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}

// callHelper sends a request and waits for its result. The helper's refusal becomes a
// screen.Unable error, which is shown to the technician and does not end the session.
func (s *seat) callHelper(ctx context.Context, r request) error {
	if s.display.ctx.Err() != nil {
		return context.Cause(s.display.ctx)
	}

	_, err := s.display.helper.sendWithTimeout(ctx, r)
	if refused := (refusal{}); errors.As(err, &refused) {
		return screen.Unable(refused.message)
	}
	return err
}

func (s *seat) sendToHelper(ctx context.Context, in *warrenv1.ScreenInput) error {
	encoded, err := proto.Marshal(in)
	if err != nil {
		return fmt.Errorf("encode input: %w", err)
	}
	return s.callHelper(ctx, request{Op: opInput, Input: encoded})
}

// Clipboard reports whether the policy allows copying to the device (in), and from it (out).
func (s *seat) Clipboard() (in, out bool) {
	r := s.options.Request.Rights
	return r.ClipboardIn, r.ClipboardOut
}

// Look sets the region of the display that the viewer sees. Pointer positions are relative to it.
func (s *seat) Look(region image.Rectangle) { s.region = region }

// Take applies one input from the viewer. Ctrl-Alt-Del, the secure attention sequence (SAS), takes
// its own route, because Windows does not accept it from injected keys.
func (s *seat) Take(ctx context.Context, in *warrenv1.ScreenInput) error {
	if s.idleTimer != nil {
		s.idleTimer.Reset(heldTimeout)
	}

	switch i := in.GetInput().(type) {
	case *warrenv1.ScreenInput_Key:
		if n, m := len(i.Key.GetCode()), len(i.Key.GetKey()); n > 64 || m > 64 {
			return fmt.Errorf("a key's name of %d bytes: %w", n+m, session.ErrInvalid)
		}
		if vkey.IsSAS(eventOf(i.Key)) {
			return s.pressCtrlAltDel()
		}
	case *warrenv1.ScreenInput_Special: // a named key combination
		events, ok := keys.Special(i.Special)
		if !ok {
			return screen.Unable(words.NoSpecial.Say(i.Special))
		}
		if slices.ContainsFunc(events, vkey.IsSAS) {
			return s.pressCtrlAltDel()
		}
	case *warrenv1.ScreenInput_Text:
		return s.typeText(ctx, i.Text)
	case *warrenv1.ScreenInput_Pointer: // convert the position to display coordinates
		at := clampPoint(s.region.Min.Add(image.Pt(int(i.Pointer.GetX()), int(i.Pointer.GetY()))), s.region)
		p := &warrenv1.ScreenPointer{X: int32(at.X), Y: int32(at.Y), Buttons: i.Pointer.GetButtons()}
		in = &warrenv1.ScreenInput{Input: &warrenv1.ScreenInput_Pointer{Pointer: p}}
	case *warrenv1.ScreenInput_Clipboard:
		return s.copyIn(ctx, i.Clipboard)
	case *warrenv1.ScreenInput_Held: // the first heartbeat turns the timeout on
		if s.idleTimer == nil {
			s.idleTimer = time.AfterFunc(heldTimeout, func() { s.display.helper.sendOneWay(request{Op: opSuspendInput}) })
		}
		return nil
	}

	return s.sendToHelper(ctx, in)
}

func eventOf(k *warrenv1.ScreenKey) keys.Event {
	return keys.Event{Code: k.GetCode(), Key: k.GetKey(), Down: k.GetDown(), Flags: keys.Flags(k.GetModifiers())}
}

// clampPoint returns the pixel of r that is nearest to p.
func clampPoint(p image.Point, r image.Rectangle) image.Point {
	return image.Pt(max(min(p.X, r.Max.X-1), r.Min.X), max(min(p.Y, r.Max.Y-1), r.Min.Y))
}

// pressCtrlAltDel sends Ctrl-Alt-Del after checking that the session is still on the screen.
func (s *seat) pressCtrlAltDel() error {
	current, err := s.display.checkSession()
	if err != nil {
		return err
	}
	return current.pressCtrlAltDel()
}

func (s *seat) typeText(ctx context.Context, text string) error {
	if len(text) > maxTyped {
		return fmt.Errorf("a text of %d bytes to type, more than %d: %w", len(text), maxTyped, session.ErrInvalid)
	}

	for part := range slices.Chunk([]rune(strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(text)), runesPerBatch) {
		if err := s.sendToHelper(ctx, &warrenv1.ScreenInput{Input: &warrenv1.ScreenInput_Text{Text: string(part)}}); err != nil {
			return err
		}
		if !retry.Pause(ctx, typingPause) {
			return context.Cause(ctx)
		}
	}
	return nil
}

// copyIn adds a part of the viewer's clipboard content, and sets the device's clipboard once the
// content is complete.
func (s *seat) copyIn(ctx context.Context, part *warrenv1.ScreenClipboard) error {
	if in, _ := s.Clipboard(); !in {
		return screen.Unable(words.NoCopyIn.Say())
	}

	whole, err := s.receiver.Add(part, maxCopy)
	if whole.Data == nil { // the part was refused or, if err is nil, more parts will follow
		return err
	}

	if err = s.callHelper(ctx, request{Op: opCopy, Copy: whole}); err == nil {
		s.recordAudit(whole.Describe("to the device"))
	}
	return err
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

	if r.Copy.Data != nil {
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

	if s.idleTimer != nil {
		s.idleTimer.Stop()
	}
	close(s.quit)
	s.goroutines.Wait()
	s.display.backend.seatCount.Add(-1)

	ctx, cancel := context.WithTimeout(context.Background(), exitTimeout)
	defer cancel()
	// If this fails, the keys are released when the display closes.
	_ = s.sendToHelper(ctx, &warrenv1.ScreenInput{Input: &warrenv1.ScreenInput_Release{Release: &warrenv1.ScreenRelease{}}})
	return nil
}
