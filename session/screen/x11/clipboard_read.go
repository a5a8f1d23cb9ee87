//go:build linux

package x11

import (
	"bytes"
	"encoding/binary"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/jezek/xgb/xproto"

	"warren/session/screen/copies"
	"warren/session/screen/words"
)

// When a program on the X display copies something, this file reads the CLIPBOARD selection, so
// that it can be sent to the viewer, a remote technician's page.

// readState is the progress of reading the clipboard from the program that owns the selection.
//
//	readIdle --new owner--> readTargets --> readData --> readIdle
//	                                            \--INCR--> readChunks --empty chunk--> readIdle
type readState int

const (
	readIdle readState = iota
	readTargets
	readData
	readChunks
)

// readTimeout is how long the selection's owner may take for one response.
const readTimeout = 10 * time.Second

// selectionRead is a read in progress of the content that a program on the display has copied.
type selectionRead struct {
	state    readState
	target   xproto.Atom
	received []byte
	deadline time.Time
}

// startRead asks the new selection owner which formats it offers, unless the rate limit would keep
// the content from being sent to the viewer.
func (c *clipboard) startRead() {
	c.mu.Lock()
	limitReached := c.sendRate.Spent(time.Now())
	if limitReached {
		c.sendRate.ReportDropped(time.Now(), c.seat.options.Say)
	}
	c.mu.Unlock()
	if limitReached {
		return
	}

	c.requestTarget(readTargets, c.atoms["TARGETS"])
}

// requestTarget asks the selection owner to write a target to a property of the clipboard's window.
func (c *clipboard) requestTarget(next readState, target xproto.Atom) {
	c.reading = selectionRead{state: next, target: target, deadline: time.Now().Add(readTimeout)}
	xproto.DeleteProperty(c.seat.Conn, c.window, c.atoms["_WARREN_CLIPBOARD"])
	xproto.ConvertSelection(c.seat.Conn, c.window, c.atoms["CLIPBOARD"], target, c.atoms["_WARREN_CLIPBOARD"], xproto.TimeCurrentTime)
}

// handleSelectionNotify handles the owner's response to requestTarget.
func (c *clipboard) handleSelectionNotify(e xproto.SelectionNotifyEvent) {
	if c.reading.state == readIdle || c.reading.state == readChunks || e.Target != c.reading.target {
		return
	}
	if e.Property == xproto.AtomNone { // the owner has refused
		c.reading = selectionRead{}
		return
	}

	kind, value, ok := c.takeValue()
	switch {
	case !ok:
		c.reading = selectionRead{}
	case c.reading.state == readTargets:
		if target := c.chooseTarget(value); target != xproto.AtomNone {
			c.requestTarget(readData, target)
			return
		}
		c.reading = selectionRead{}
	case kind == c.atoms["INCR"]:
		c.reading.state = readChunks
		c.reading.deadline = time.Now().Add(readTimeout)
	default:
		c.reading.received = value
		c.finishRead()
	}
}

// chooseTarget picks a format from a list of atoms. It prefers UTF-8 text to an image, because a
// copied table is offered as both.
func (c *clipboard) chooseTarget(list []byte) xproto.Atom {
	var offered []xproto.Atom
	for ; len(list) >= 4; list = list[4:] {
		offered = append(offered, xproto.Atom(binary.LittleEndian.Uint32(list)))
	}

	for _, name := range []string{"UTF8_STRING", copies.Text, copies.PNG, "STRING"} {
		if slices.Contains(offered, c.atoms[name]) {
			return c.atoms[name]
		}
	}
	return xproto.AtomNone
}

// readNextChunk reads the next chunk of an incremental (INCR) transfer.
func (c *clipboard) readNextChunk(property xproto.Atom) {
	if c.reading.state != readChunks || property != c.atoms["_WARREN_CLIPBOARD"] {
		return
	}

	_, value, ok := c.takeValue()
	switch {
	case !ok:
		c.reading = selectionRead{}
	case len(value) == 0:
		c.finishRead()
	case len(c.reading.received)+len(value) > maxCopy:
		c.abortTooLarge()
	default:
		c.reading.received = append(c.reading.received, value...)
		c.reading.deadline = time.Now().Add(readTimeout)
	}
}

// takeValue reads and deletes the property that the selection owner has written.
func (c *clipboard) takeValue() (kind xproto.Atom, value []byte, ok bool) {
	p, err := c.seat.takeProperty(c.window, c.atoms["_WARREN_CLIPBOARD"], maxCopy)
	if err != nil {
		return 0, nil, false
	}
	if p.truncated {
		c.abortTooLarge()
		return 0, nil, false
	}
	return p.kind, p.value, true
}

// abortTooLarge abandons the read, and tells the viewer that the content exceeds maxCopy.
func (c *clipboard) abortTooLarge() {
	xproto.DeleteProperty(c.seat.Conn, c.window, c.atoms["_WARREN_CLIPBOARD"])
	c.reading = selectionRead{}
	c.queueNote(words.CopyStaysThere.Say(strconv.Itoa(maxCopy >> 20)))
}

// queueNote queues a message for the viewer, replacing any that has not been sent yet.
func (c *clipboard) queueNote(note words.Sentence) {
	c.queueRateLimited(func() { c.pendingNote = &note })
}

// finishRead queues the complete content for the viewer, with text converted to valid UTF-8.
func (c *clipboard) finishRead() {
	content := copies.Content{Mime: copies.Text, Data: c.reading.received}
	switch c.reading.target {
	case c.atoms[copies.PNG]:
		content.Mime = copies.PNG
	case c.atoms["STRING"]: // Latin-1
		var b strings.Builder
		for _, char := range content.Data {
			b.WriteRune(rune(char))
		}
		content.Data = []byte(b.String())
	default:
		content.Data = bytes.ToValidUTF8(content.Data, []byte("\uFFFD"))
	}

	c.reading = selectionRead{}
	c.queueContent(content)
}
