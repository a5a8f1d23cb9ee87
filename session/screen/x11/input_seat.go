//go:build linux

package x11

import (
	"context"
	"errors"
	"fmt"
	"image"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jezek/xgb/xproto"
	"github.com/jezek/xgb/xtest"

	warrenv1 "warren/api/warren/v1"
	"warren/internal/retry"
	"warren/session"
	"warren/session/screen"
	"warren/session/screen/keys"
	"warren/session/screen/words"
)

const (
	// maxTyped limits the text that one input may type, in bytes.
	maxTyped = 64 << 10
	// After every strokesPerBatch strokes, programs get typingPause to catch up.
	strokesPerBatch = 64
	typingPause     = 2 * time.Millisecond
)

// seat injects the keyboard and pointer input from a viewer (a remote technician's page) into an X
// display, over its own connection. A translator turns the browser's key events into strokes for
// the server's layout: key presses and releases, changes of locks, and mappings of spare keycodes
// to characters that the layout lacks. seat implements screen.Seat.
type seat struct {
	*link
	keyboard    keyboard
	options     screen.SeatOptions
	clip        atomic.Pointer[clipboard]   // atomic because events can arrive before it is set
	layoutStale atomic.Bool                 // the server's keymap has changed
	stateStale  atomic.Bool                 // the keyboard's state has changed
	pendingPing atomic.Pointer[pendingPing] // nil unless waitUntilKeysRead is waiting
	heldInput   *heldInput                  // records what is pressed, for release after a crash
	unregister  func()                      // removes the seat from the display's count

	mu              sync.Mutex // guards the following fields
	translator      *keys.Translator
	state           keys.State      // as last queried
	locksAtStart    keys.Mods       // which locks were on before the session
	usedLocks       keys.Mods       // the locks that the viewer's typing may have changed
	region          image.Rectangle // the part of the display that the viewer sees
	buttons         uint32          // a bit for each pointer button that is down
	wheel           screen.Wheel
	pings           uint32        // how many pings waitUntilKeysRead has sent to windows
	unresponsive    xproto.Window // missed a ping, and is not pinged until the next text
	timedOutButtons uint32        // released on a timeout, although the viewer still holds them
	idleTimer       *time.Timer   // runs releaseAfterSilence
	lastMessage     time.Time     // the viewer's last message
	lastInput       time.Time     // its last message other than a heartbeat
	sendsHeartbeats bool          // the viewer sends ScreenHeld while it holds anything
	closed          bool
}

// Seat opens the display's keyboard, pointer and clipboard. It implements screen.Display.
func (d *Display) Seat(ctx context.Context, o screen.SeatOptions) (screen.Seat, error) {
	s := &seat{options: o, region: image.Rectangle{Max: d.size}}
	var err error
	if s.link, err = connect(ctx, d.endpoint, s.handleEvent); err != nil {
		return nil, err
	}
	s.keyboard = keyboard{s.link}

	var first bool
	s.heldInput, first, s.unregister = d.seats.registerSeat(d.Name())
	if err := s.runRequests(func() error { return s.setUp(first) }); err != nil {
		s.link.Close()
		s.unregister()
		return nil, err
	}

	// The timer stays stopped until a key or button is down.
	s.idleTimer = time.AfterFunc(time.Hour, s.releaseAfterSilence)
	s.idleTimer.Stop()
	return s, nil
}

// setUp prepares the keyboard and the clipboard. If this is the display's first seat, any key that
// is down was left by an earlier session, and is released.
func (s *seat) setUp(first bool) error {
	if err := s.keyboard.openExtensions(); err != nil {
		return err
	}
	if err := s.keyboard.subscribeToChanges(); err != nil {
		return err
	}

	s.wakeScreen()

	l, err := s.keyboard.queryLayout()
	if err != nil {
		return err
	}
	s.translator = keys.NewTranslator(l)

	if first {
		if err := s.releaseLeftovers(); err != nil {
			return err
		}
	}
	if err := s.refreshState(); err != nil {
		return err
	}
	s.locksAtStart = s.state.Locked

	clip, err := openClipboard(s)
	if err != nil {
		return err
	}
	s.clip.Store(clip)
	return nil
}

// releaseLeftovers releases the keys and buttons, and unmaps the keycodes, that a crashed
// session left behind. Keys held on the physical keyboard stay down, since the server treats it as
// a separate device.
func (s *seat) releaseLeftovers() error {
	if record := s.heldInput.record; !record.isEmpty() {
		if err := s.keyboard.releaseRecorded(record); err != nil {
			return err
		}
		record.clear()
	}

	down, err := s.keyboard.queryPressedKeys()
	if err != nil {
		return err
	}
	for _, c := range down {
		s.keyboard.setKey(c, false)
	}

	p, err := xproto.QueryPointer(s.Conn, s.screen.Root).Reply()
	if err != nil {
		return err
	}
	for b := byte(1); b <= 5; b++ {
		if p.Mask&(xproto.KeyButMaskButton1<<(b-1)) != 0 {
			s.keyboard.setButton(b, false)
		}
	}
	return s.keyboard.sync()
}

// handleEvent notes changes of the keyboard, and passes on ping replies and clipboard events.
func (s *seat) handleEvent(l *link, e event) {
	switch {
	case e.number == xproto.MappingNotify:
		s.layoutStale.Store(true)
	case l.isExtensionEvent(e, extKeyboard, 0):
		s.stateStale.Store(true)
		if 1<<e.Bytes()[1] != xkbStateNotify {
			s.layoutStale.Store(true)
		}
	case e.number == xproto.ClientMessage:
		s.handlePingReply(e)
	default:
		if c := s.clip.Load(); c != nil {
			c.queueEvent(l, e)
		}
	}
}

// Clipboard reports whether the policy allows copying to the display (in), and from it (out).
func (s *seat) Clipboard() (in, out bool) {
	r := s.options.Request.Rights
	return r.ClipboardIn, r.ClipboardOut
}

// Look implements screen.Seat. It sets the region to which pointer positions are relative.
func (s *seat) Look(region image.Rectangle) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.region = region
}

// Take implements screen.Seat. It applies one input from the viewer.
func (s *seat) Take(ctx context.Context, in *warrenv1.ScreenInput) error {
	if part := in.GetClipboard(); part != nil {
		return s.clip.Load().receivePart(ctx, part)
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	s.idleTimer.Stop()
	err := s.runRequests(func() error { return s.applyInput(ctx, in) })
	s.noteActivity(in)
	return err
}

func (s *seat) applyInput(ctx context.Context, in *warrenv1.ScreenInput) error {
	switch i := in.GetInput().(type) {
	case *warrenv1.ScreenInput_Key:
		if len(i.Key.GetCode()) > 64 || len(i.Key.GetKey()) > 64 {
			return fmt.Errorf("a key's name of %d bytes: %w", len(i.Key.GetCode())+len(i.Key.GetKey()), session.ErrInvalid)
		}
		return s.sendTranslated(ctx, func(st keys.State) []keys.Stroke {
			return s.translator.Key(keys.Event{
				Code: i.Key.GetCode(), Key: i.Key.GetKey(), Down: i.Key.GetDown(), Flags: keys.Flags(i.Key.GetModifiers()),
			}, st)
		})
	case *warrenv1.ScreenInput_Text:
		s.unresponsive = 0
		if len(i.Text) > maxTyped {
			return fmt.Errorf("a text of %d bytes to type, more than %d: %w", len(i.Text), maxTyped, session.ErrInvalid)
		}
		return s.sendTranslated(ctx, func(st keys.State) []keys.Stroke { return s.translator.Text(i.Text, st) })
	case *warrenv1.ScreenInput_Special: // a named key combination
		events, ok := keys.Special(i.Special)
		if !ok {
			return screen.Unable(words.NoSpecial.Say(i.Special))
		}
		for _, e := range events {
			if err := s.sendTranslated(ctx, func(st keys.State) []keys.Stroke { return s.translator.Key(e, st) }); err != nil {
				return err
			}
		}
		return nil
	case *warrenv1.ScreenInput_Pointer:
		s.applyPointer(i.Pointer)
		return s.keyboard.sync()
	case *warrenv1.ScreenInput_Wheel:
		return s.applyWheel(i.Wheel)
	case *warrenv1.ScreenInput_Held:
		s.sendsHeartbeats = true
	case *warrenv1.ScreenInput_Release:
		s.releaseAll()
		return s.keyboard.sync()
	}
	return nil
}

// sendTranslated calls translate with the keyboard's current state, and sends the strokes that it
// returns. If a stroke fails, everything is released.
func (s *seat) sendTranslated(ctx context.Context, translate func(keys.State) []keys.Stroke) error {
	if err := s.refreshLayout(); err != nil {
		return err
	}
	var err error
	if s.stateStale.Load() {
		if err = s.refreshState(); err != nil {
			return err
		}
	}

	strokes := translate(s.state)
	keysRead := false
	for i, stroke := range strokes {
		s.usedLocks |= keys.Lock | stroke.Mods
		switch stroke.Op {
		case keys.Press, keys.Release:
			s.setKey(stroke.Keycode, stroke.Op == keys.Press)
			keysRead = false
		case keys.SetLocks:
			err = s.keyboard.setLocks(stroke.Mods, stroke.On)
		case keys.Map:
			replacesMapping := stroke.Again // programs must first read the keys typed with the old one
			if replacesMapping && !keysRead {
				keysRead = true
				err = s.waitUntilKeysRead(ctx)
			}
			if err == nil {
				err = s.mapKeycode(stroke.Keycode, stroke.Keysym, stroke.Shifted)
			}
		}

		if err == nil && i%strokesPerBatch == strokesPerBatch-1 {
			if err = s.keyboard.sync(); err == nil {
				retry.Pause(ctx, typingPause)
				err = context.Cause(ctx)
			}
		}
		if err != nil {
			s.releaseAll()
			return err
		}
	}
	return s.refreshState() // so that the next input need not wait for it
}

// refreshState fetches the keyboard's state as it is after all earlier requests.
func (s *seat) refreshState() (err error) {
	s.stateStale.Store(false)
	if s.state, err = s.keyboard.queryState(); err != nil {
		s.stateStale.Store(true)
	}
	return err
}

// refreshLayout fetches the keymap if it has changed.
func (s *seat) refreshLayout() error {
	if !s.layoutStale.Swap(false) {
		return nil
	}

	l, err := s.keyboard.queryLayout()
	if err != nil {
		return err
	}
	s.translator.SetLayout(l)
	return nil
}

// buttonNumber returns the X button number for a bit of ScreenPointer's buttons.
func buttonNumber(bit int) byte { return []byte{1, 2, 3, 8, 9}[bit] }

const buttonCount = 5

// applyPointer moves the pointer, and then presses and releases buttons at the new position.
func (s *seat) applyPointer(p *warrenv1.ScreenPointer) {
	at := s.region.Min.Add(image.Pt(int(p.GetX()), int(p.GetY())))
	last := s.region.Max.Sub(image.Pt(1, 1))
	at.X = min(max(at.X, s.region.Min.X), last.X)
	at.Y = min(max(at.Y, s.region.Min.Y), last.Y)
	xtest.FakeInput(s.Conn, xproto.MotionNotify, 0, 0, s.screen.Root, int16(at.X), int16(at.Y), 0)

	// A button that was released on a timeout stays up until the technician has released it too.
	s.timedOutButtons &= p.GetButtons()
	pressed := p.GetButtons() & (1<<buttonCount - 1) &^ s.timedOutButtons
	if pressed&^s.buttons != 0 { // a new press needs the modifiers that the timeout released
		s.restoreModifiers()
	}

	for bit := range buttonCount {
		was := s.buttons >> bit & 1
		is := pressed >> bit & 1
		if was == is {
			continue
		}
		s.setButton(buttonNumber(bit), is == 1)
	}
	s.buttons = pressed
}

// applyWheel clicks the buttons by which X represents the wheel.
func (s *seat) applyWheel(w *warrenv1.ScreenWheel) error {
	s.restoreModifiers()
	for _, b := range s.wheel.Turn(w) {
		s.keyboard.setButton(b, true)
		s.keyboard.setButton(b, false)
	}
	return s.keyboard.sync()
}

// Close releases all keys and buttons, restores the locks, removes the keycode mappings, and closes
// the connection.
func (s *seat) Close() error {
	stop := time.AfterFunc(closeTimeout, func() { s.raw.Close() })
	defer stop.Stop()

	s.mu.Lock()
	if s.closed {
		s.mu.Unlock()
		return nil
	}
	s.closed = true
	s.idleTimer.Stop()

	err := s.runRequests(func() error {
		s.releaseAll()
		if err := s.keyboard.setLocks(s.usedLocks, s.locksAtStart&s.usedLocks); err != nil {
			return err
		}
		if err := s.refreshLayout(); err != nil { // keycodes that another client has remapped are left alone
			return err
		}
		for _, c := range s.translator.Mapped() {
			if err := s.mapKeycode(c, 0, 0); err != nil {
				return err
			}
		}
		return s.keyboard.sync()
	})
	s.mu.Unlock()

	if errors.Is(err, screen.ErrGone) {
		err = nil // without a server, nothing is left to release
	}
	s.clip.Load().close()
	s.unregister()
	return errors.Join(err, s.link.Close())
}
