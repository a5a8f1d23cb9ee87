//go:build linux

package x11

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/jezek/xgb/xfixes"
	"github.com/jezek/xgb/xproto"

	warrenv1 "warren/api/warren/v1"
	"warren/session/screen"
	"warren/session/screen/copies"
	"warren/session/screen/words"
)

// maxCopy bounds what travels at once, in bytes.
const maxCopy = 8 << 20

// clipboard is a seat's: it owns the display's CLIPBOARD once the viewer has
// copied something, and reads it when a program of the display has.
//
//	viewer --ScreenClipboard--> take --> own --> offer (selection requests)
//	owner changes --> read: TARGETS, then data, whole or by INCR --> emit
type clipboard struct {
	s      *seat
	window xproto.Window
	atoms  map[string]xproto.Atom
	events chan event
	quit   chan struct{}
	work   sync.WaitGroup

	mu     sync.Mutex
	own    copies.Content // what is offered
	coming copies.Receiver
	out    *copies.Content // waits to be sent; the newest wins
	note   *words.Sentence // waits to be said
	wake   chan struct{}
	sent   copies.Rate

	// Of run alone.
	reading reading
	handing []*handing
	latinOf []byte // a text, and the same in Latin 1
	latinIs []byte
}

func openClipboard(s *seat) (*clipboard, error) {
	c := &clipboard{s: s, atoms: map[string]xproto.Atom{}, events: make(chan event, 256), quit: make(chan struct{}), wake: make(chan struct{}, 1)}
	for _, name := range []string{
		"CLIPBOARD", "TARGETS", "TIMESTAMP", "INCR", "UTF8_STRING", "TEXT", "text/plain", copies.Text, copies.PNG, "_WARREN_CLIPBOARD",
	} {
		r, err := xproto.InternAtom(s.Conn, false, uint16(len(name)), name).Reply()
		if err != nil {
			return nil, err
		}
		c.atoms[name] = r.Atom
	}
	c.atoms["STRING"] = xproto.AtomString
	var err error
	if c.window, err = xproto.NewWindowId(s.Conn); err != nil {
		return nil, err
	}
	err = xproto.CreateWindowChecked(s.Conn, 0, c.window, s.screen.Root, -10, -10, 1, 1, 0,
		xproto.WindowClassInputOnly, 0, xproto.CwOverrideRedirect|xproto.CwEventMask, []uint32{1, xproto.EventMaskPropertyChange}).Check()
	if err != nil {
		return nil, err
	}
	if _, out := s.Clipboard(); out {
		if err := s.extension(extFixes); err != nil {
			return nil, err
		}
		if _, err := xfixes.QueryVersion(s.Conn, 5, 0).Reply(); err != nil {
			return nil, err
		}
		err := xfixes.SelectSelectionInputChecked(s.Conn, c.window, c.atoms["CLIPBOARD"], xfixes.SelectionEventMaskSetSelectionOwner).Check()
		if err != nil {
			return nil, err
		}
	}
	c.work.Go(c.run)
	c.work.Go(c.send)
	return c, nil
}

// handle passes on what concerns the clipboard. l is the seat's link, which
// Seat may be writing down just then.
func (c *clipboard) handle(l *link, e event) {
	switch e.number {
	case xproto.SelectionRequest, xproto.SelectionNotify, xproto.SelectionClear, xproto.PropertyNotify:
	default:
		if !l.is(e, extFixes, xfixes.SelectionNotify) {
			return
		}
	}
	select {
	case c.events <- e:
	default: // a program that asks faster than it is answered
	}
}

// take puts a copy of the viewer's together, and owns the selection when it is
// whole.
func (c *clipboard) take(_ context.Context, p *warrenv1.ScreenClipboard) error {
	if in, _ := c.s.Clipboard(); !in {
		return screen.Unable(words.NoCopyIn.Say())
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	whole, err := c.coming.Add(p, maxCopy)
	if whole.Data == nil {
		return err
	}
	c.own = whole
	err = c.s.ask(func() error {
		if err := xproto.SetSelectionOwnerChecked(c.s.Conn, c.window, c.atoms["CLIPBOARD"], xproto.TimeCurrentTime).Check(); err != nil {
			return err
		}
		return c.s.keys.sync()
	})
	if err == nil {
		c.audit(whole.Describe("to the device"))
	}
	return err
}

func (c *clipboard) audit(what string) {
	if note := c.s.options.Request.Note; note != nil {
		note(what)
	}
}

// run serves the selection until close.
func (c *clipboard) run() {
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	for {
		var err error
		select {
		case <-c.quit:
			return
		case <-c.s.done:
			return
		case e := <-c.events:
			err = c.s.ask(func() error { return c.tell(e) })
		case now := <-tick.C:
			c.expire(now)
		}
		if errors.Is(err, screen.ErrGone) {
			return
		}
	}
}

// tell does what an event asks for.
func (c *clipboard) tell(e event) error {
	switch e := e.Event.(type) {
	case xproto.SelectionRequestEvent:
		c.offer(e)
	case xproto.SelectionNotifyEvent:
		c.came(e)
	case xproto.PropertyNotifyEvent:
		if e.Window == c.window && e.State == xproto.PropertyNewValue {
			c.more(e.Atom)
		} else if e.State == xproto.PropertyDelete {
			c.handOn(e.Window, e.Atom)
		}
	case rawEvent: // another owner
		if b := e.Bytes(); len(b) >= 12 {
			if owner := xproto.Window(le32(b[8:])); owner != c.window && owner != xproto.WindowNone {
				c.read()
			}
		}
	}
	return nil
}

func le32(b []byte) uint32 {
	return uint32(b[0]) | uint32(b[1])<<8 | uint32(b[2])<<16 | uint32(b[3])<<24
}

// deliver hands what was read to send.
func (c *clipboard) deliver(got copies.Content) {
	if got.Check() != nil || len(got.Data) == 0 {
		return
	}
	c.queue(func() { c.out = &got })
}

// queue puts something down for send, if not too much came within a minute.
func (c *clipboard) queue(put func()) {
	c.mu.Lock()
	if c.sent.Take(time.Now()) {
		put()
	}
	c.mu.Unlock()
	select {
	case c.wake <- struct{}{}:
	default:
	}
}

// send emits what was read, in parts, and notes, until close.
func (c *clipboard) send() {
	for {
		select {
		case <-c.quit:
			return
		case <-c.s.done:
			return
		case <-c.wake:
		}
		c.mu.Lock()
		next := c.out
		note := c.note
		c.out = nil
		c.note = nil
		c.mu.Unlock()
		if note != nil && c.s.options.Emit(screen.NoteOf(*note)) != nil {
			return
		}
		if next == nil {
			continue
		}
		c.audit(next.Describe("from the device"))
		if next.Send(c.s.options.Emit) != nil {
			return
		}
	}
}

// close ends it; the connection takes the window along, and with it what was
// offered.
func (c *clipboard) close() {
	close(c.quit)
	c.work.Wait()
}
