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

// maxCopy limits the size of one clipboard transfer, in bytes.
const maxCopy = 8 << 20

// clipboard shares the clipboard between a viewer (a remote technician's page) and an X display, in
// the directions that the policy allows. It owns the display's CLIPBOARD selection once the viewer
// has copied something, and reads the selection when a program on the display has copied something.
//
//	viewer --ScreenClipboard--> receivePart --> offered --> answerRequest (selection requests)
//	owner changes --> startRead: TARGETS, then data, whole or by INCR --> sendLoop --> viewer
type clipboard struct {
	seat       *seat // the session's X connection for input, with its rights
	window     xproto.Window
	atoms      map[string]xproto.Atom
	events     chan event
	quit       chan struct{}
	goroutines sync.WaitGroup

	mu             sync.Mutex
	offered        copies.Content  // what programs get when they paste
	receiver       copies.Receiver // reassembles the content that the viewer sends in parts
	pendingContent *copies.Content // waits to be sent to the viewer; the newest wins
	pendingNote    *words.Sentence // a message that waits to be sent to the viewer
	wake           chan struct{}
	sendRate       copies.Rate // limits the transfers to the viewer in each minute

	// Only the run goroutine uses the following fields.
	reading      selectionRead
	transfers    []*incrTransfer
	latin1Source []byte // the text whose Latin-1 form latin1Cache holds
	latin1Cache  []byte
}

// openClipboard creates the hidden window that takes part in selection transfers, and starts the
// clipboard's goroutines.
func openClipboard(s *seat) (*clipboard, error) {
	c := &clipboard{seat: s, atoms: map[string]xproto.Atom{}, events: make(chan event, 256), quit: make(chan struct{}), wake: make(chan struct{}, 1)}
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

	// Watch for new selection owners only if content may be copied from the display.
	if _, mayCopyOut := s.Clipboard(); mayCopyOut {
		if err := s.openExtension(extFixes); err != nil {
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

	c.goroutines.Go(c.run)
	c.goroutines.Go(c.sendLoop)
	return c, nil
}

// queueEvent passes clipboard events on to run. l is the seat's connection. It is a parameter
// because Display.Seat may still be assigning the seat's field.
func (c *clipboard) queueEvent(l *link, e event) {
	switch e.number {
	case xproto.SelectionRequest, xproto.SelectionNotify, xproto.SelectionClear, xproto.PropertyNotify: // queued below
	default:
		if !l.isExtensionEvent(e, extFixes, xfixes.SelectionNotify) {
			return
		}
	}

	select {
	case c.events <- e:
	default: // drop the event: a program sends requests faster than they are answered
	}
}

// receivePart adds a part of the viewer's clipboard content, and takes ownership of the selection
// once the content is complete.
func (c *clipboard) receivePart(_ context.Context, p *warrenv1.ScreenClipboard) error {
	if mayCopyIn, _ := c.seat.Clipboard(); !mayCopyIn {
		return screen.Unable(words.NoCopyIn.Say())
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	whole, err := c.receiver.Add(p, maxCopy)
	if whole.Data == nil { // the part was refused or, if err is nil, more parts will follow
		return err
	}

	c.offered = whole
	err = c.seat.runRequests(func() error {
		if err := xproto.SetSelectionOwnerChecked(c.seat.Conn, c.window, c.atoms["CLIPBOARD"], xproto.TimeCurrentTime).Check(); err != nil {
			return err
		}
		return c.seat.keyboard.sync()
	})
	if err == nil {
		c.recordAudit(whole.Describe("to the device"))
	}
	return err
}

func (c *clipboard) recordAudit(what string) {
	if note := c.seat.options.Request.Note; note != nil {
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
		case <-c.seat.done:
			return
		case e := <-c.events:
			err = c.seat.runRequests(func() error { return c.handleEvent(e) })
		case now := <-tick.C:
			c.expireTransfers(now)
		}
		if errors.Is(err, screen.ErrGone) {
			return
		}
	}
}

// handleEvent advances the transfer to which an event belongs.
func (c *clipboard) handleEvent(e event) error {
	switch e := e.Event.(type) {
	case xproto.SelectionRequestEvent:
		c.answerRequest(e)
	case xproto.SelectionNotifyEvent:
		c.handleSelectionNotify(e)
	case xproto.PropertyNotifyEvent:
		if e.Window == c.window && e.State == xproto.PropertyNewValue {
			c.readNextChunk(e.Atom)
		} else if e.State == xproto.PropertyDelete {
			c.sendNextChunk(e.Window, e.Atom)
		}
	case rawEvent: // XFIXES reports a new selection owner
		if b := e.Bytes(); len(b) >= 12 {
			if owner := xproto.Window(littleEndian32(b[8:])); owner != c.window && owner != xproto.WindowNone {
				c.startRead()
			}
		}
	}
	return nil
}

func littleEndian32(b []byte) uint32 {
	return uint32(b[0]) | uint32(b[1])<<8 | uint32(b[2])<<16 | uint32(b[3])<<24
}

// queueContent queues valid, non-empty content for the viewer.
func (c *clipboard) queueContent(content copies.Content) {
	if content.Check() != nil || len(content.Data) == 0 {
		return
	}
	c.queueRateLimited(func() { c.pendingContent = &content })
}

// queueRateLimited calls put with c.mu held, unless this minute's limit is used up, and wakes
// sendLoop.
func (c *clipboard) queueRateLimited(put func()) {
	c.mu.Lock()
	if c.sendRate.Take(time.Now()) {
		put()
	}
	c.mu.Unlock()

	select {
	case c.wake <- struct{}{}:
	default:
	}
}

// sendLoop sends the queued content and notes to the viewer until close.
func (c *clipboard) sendLoop() {
	for {
		select {
		case <-c.quit:
			return
		case <-c.seat.done:
			return
		case <-c.wake:
		}

		c.mu.Lock()
		content := c.pendingContent
		note := c.pendingNote
		c.pendingContent = nil
		c.pendingNote = nil
		c.mu.Unlock()

		if note != nil && c.seat.options.Emit(screen.NoteOf(*note)) != nil {
			return
		}
		if content == nil {
			continue
		}

		c.recordAudit(content.Describe("from the device"))
		if content.Send(c.seat.options.Emit) != nil {
			return
		}
	}
}

// close stops the goroutines. The window, and the offered content with it, goes away when the
// seat's connection closes.
func (c *clipboard) close() {
	close(c.quit)
	c.goroutines.Wait()
}
