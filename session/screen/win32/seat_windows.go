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
	// lapse is how long a viewer that says ScreenHeld may be silent before what it holds
	// comes up.
	lapse = 4 * time.Second
	// maxTyped bounds a text, in bytes. It is typed in parts with a pause between, since a
	// program's queue of input is short.
	maxTyped    = 64 << 10
	typedAtOnce = 32
	typingPause = 10 * time.Millisecond
	// maxCopy bounds what is copied at once, in bytes.
	maxCopy = 8 << 20
)

// seat checks one technician's input and hands it to the helper.
type seat struct {
	d       *display
	options screen.SeatOptions
	region  image.Rectangle
	coming  copies.Receiver
	idle    *time.Timer // from the first ScreenHeld on

	copied chan copies.Content // on the device; the newest wins
	quit   chan struct{}
	work   sync.WaitGroup
}

// Seat lets go of keys first, unless they may be another technician's: a node that was
// killed together with its helper leaves them down.
func (d *display) Seat(ctx context.Context, o screen.SeatOptions) (screen.Seat, error) {
	s := &seat{d: d, options: o, copied: make(chan copies.Content, 1), quit: make(chan struct{})}
	d.mu.Lock()
	d.seat = s
	d.seated = true
	d.mu.Unlock()
	s.work.Go(s.send)
	var err error
	if d.backend.seats.Add(1) == 1 {
		err = s.do(ctx, request{Op: opSweep})
	}
	if _, out := s.Clipboard(); out && err == nil {
		err = s.do(ctx, request{Op: opWatch})
	}
	if err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}

func (s *seat) do(ctx context.Context, r request) error {
	if s.d.life.Err() != nil {
		return context.Cause(s.d.life)
	}
	_, err := s.d.helper.ask(ctx, r)
	if no := (refusal{}); errors.As(err, &no) {
		return screen.Unable(no.said)
	}
	return err
}

func (s *seat) input(ctx context.Context, in *warrenv1.ScreenInput) error {
	encoded, err := proto.Marshal(in)
	if err != nil {
		return fmt.Errorf("encode input: %w", err)
	}
	return s.do(ctx, request{Op: opInput, Input: encoded})
}

func (s *seat) Clipboard() (in, out bool) {
	r := s.options.Request.Rights
	return r.ClipboardIn, r.ClipboardOut
}

func (s *seat) Look(region image.Rectangle) { s.region = region }

func (s *seat) Take(ctx context.Context, in *warrenv1.ScreenInput) error {
	if s.idle != nil {
		s.idle.Reset(lapse)
	}
	switch i := in.GetInput().(type) {
	case *warrenv1.ScreenInput_Key:
		if n, m := len(i.Key.GetCode()), len(i.Key.GetKey()); n > 64 || m > 64 {
			return fmt.Errorf("a key's name of %d bytes: %w", n+m, session.ErrInvalid)
		}
		if vkey.IsSAS(eventOf(i.Key)) {
			return s.secureAttention()
		}
	case *warrenv1.ScreenInput_Special:
		events, ok := keys.Special(i.Special)
		if !ok {
			return screen.Unable(words.NoSpecial.Say(i.Special))
		}
		if slices.ContainsFunc(events, vkey.IsSAS) {
			return s.secureAttention()
		}
	case *warrenv1.ScreenInput_Text:
		return s.typeText(ctx, i.Text)
	case *warrenv1.ScreenInput_Pointer:
		at := within(s.region.Min.Add(image.Pt(int(i.Pointer.GetX()), int(i.Pointer.GetY()))), s.region)
		p := &warrenv1.ScreenPointer{X: int32(at.X), Y: int32(at.Y), Buttons: i.Pointer.GetButtons()}
		in = &warrenv1.ScreenInput{Input: &warrenv1.ScreenInput_Pointer{Pointer: p}}
	case *warrenv1.ScreenInput_Clipboard:
		return s.copyIn(ctx, i.Clipboard)
	case *warrenv1.ScreenInput_Held:
		if s.idle == nil {
			s.idle = time.AfterFunc(lapse, func() { s.d.helper.post(request{Op: opRest}) })
		}
		return nil
	}
	return s.input(ctx, in)
}

func eventOf(k *warrenv1.ScreenKey) keys.Event {
	return keys.Event{Code: k.GetCode(), Key: k.GetKey(), Down: k.GetDown(), Flags: keys.Flags(k.GetModifiers())}
}

// within is the pixel of r that is nearest to p.
func within(p image.Point, r image.Rectangle) image.Point {
	return image.Pt(max(min(p.X, r.Max.X-1), r.Min.X), max(min(p.Y, r.Max.Y-1), r.Min.Y))
}

// secureAttention makes sure first that the session is still the one on the screen.
func (s *seat) secureAttention() error {
	now, err := s.d.current()
	if err != nil {
		return err
	}
	return now.secureAttention()
}

func (s *seat) typeText(ctx context.Context, text string) error {
	if len(text) > maxTyped {
		return fmt.Errorf("a text of %d bytes to type, more than %d: %w", len(text), maxTyped, session.ErrInvalid)
	}
	for part := range slices.Chunk([]rune(strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(text)), typedAtOnce) {
		if err := s.input(ctx, &warrenv1.ScreenInput{Input: &warrenv1.ScreenInput_Text{Text: string(part)}}); err != nil {
			return err
		}
		if !retry.Pause(ctx, typingPause) {
			return context.Cause(ctx)
		}
	}
	return nil
}

func (s *seat) copyIn(ctx context.Context, part *warrenv1.ScreenClipboard) error {
	if in, _ := s.Clipboard(); !in {
		return screen.Unable(words.NoCopyIn.Say())
	}
	whole, err := s.coming.Add(part, maxCopy)
	if whole.Data == nil {
		return err
	}
	if err = s.do(ctx, request{Op: opCopy, Copy: whole}); err == nil {
		s.audit(whole.Describe("to the device"))
	}
	return err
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
	if r.Copy.Data != nil {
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
	if s.idle != nil {
		s.idle.Stop()
	}
	close(s.quit)
	s.work.Wait()
	s.d.backend.seats.Add(-1)
	ctx, cancel := context.WithTimeout(context.Background(), parting)
	defer cancel()
	// Where that fails, it is done when the display closes.
	_ = s.input(ctx, &warrenv1.ScreenInput{Input: &warrenv1.ScreenInput_Release{Release: &warrenv1.ScreenRelease{}}})
	return nil
}
