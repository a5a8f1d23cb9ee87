//go:build linux

package x11

import (
	"encoding/binary"
	"slices"
	"time"

	"github.com/jezek/xgb/xproto"

	"warren/session/screen/copies"
)

// This file is the selection owner's side of the X clipboard. It serves the content that a remote
// technician (the viewer) has copied to programs that paste it.

const (
	// incrChunkSize is the size of a chunk, in bytes. Larger content is sent incrementally.
	incrChunkSize = 128 << 10
	// transferTimeout is how long a program may leave a chunk unread.
	transferTimeout = 20 * time.Second
	// maxTransfers limits the incremental transfers that run at the same time.
	maxTransfers = 16
)

// incrTransfer is clipboard content that is being sent in chunks to a program that pastes it
// (INCR, ICCCM 2.7.2).
type incrTransfer struct {
	requestor xproto.Window
	property  xproto.Atom
	target    xproto.Atom
	remaining []byte
	deadline  time.Time
}

// offeredTargets returns the formats, which X calls targets, in which content is available.
func (c *clipboard) offeredTargets(content copies.Content) []xproto.Atom {
	if content.Mime == copies.PNG {
		return []xproto.Atom{c.atoms[copies.PNG]}
	}
	return []xproto.Atom{c.atoms["UTF8_STRING"], c.atoms[copies.Text], c.atoms["text/plain"], c.atoms["TEXT"], c.atoms["STRING"]}
}

// answerRequest sends the viewer's clipboard content to a program that pastes, or refuses.
func (c *clipboard) answerRequest(e xproto.SelectionRequestEvent) {
	c.mu.Lock()
	content := c.offered
	c.mu.Unlock()

	property := e.Property
	if property == xproto.AtomNone { // an obsolete client (ICCCM 2.2)
		property = e.Target
	}
	done := c.writeProperty(e.Requestor, property, e.Target, content)
	if !done {
		property = xproto.AtomNone // means a refusal
	}

	answer := xproto.SelectionNotifyEvent{Time: e.Time, Requestor: e.Requestor, Selection: e.Selection, Target: e.Target, Property: property}
	xproto.SendEvent(c.seat.Conn, false, e.Requestor, 0, string(answer.Bytes()))
}

// writeProperty writes content in the target format to a property of the requesting window, or
// starts an incremental transfer. It reports whether the request could be served.
func (c *clipboard) writeProperty(to xproto.Window, property, target xproto.Atom, content copies.Content) bool {
	set := func(kind xproto.Atom, format byte, data []byte) {
		n := len(data) / int(format/8)
		xproto.ChangeProperty(c.seat.Conn, xproto.PropModeReplace, to, property, kind, format, uint32(n), data) // bounded by maxCopy
	}

	offers := c.offeredTargets(content)
	switch {
	case len(content.Data) == 0:
		return false
	case target == c.atoms["TARGETS"]:
		var list []byte
		for _, a := range append([]xproto.Atom{c.atoms["TARGETS"]}, offers...) {
			list = binary.LittleEndian.AppendUint32(list, uint32(a))
		}
		set(xproto.AtomAtom, 32, list)
		return true
	case !slices.Contains(offers, target):
		return false
	}

	data := content.Data
	kind := target
	switch target {
	case c.atoms["STRING"]:
		data = c.cachedLatin1(data)
	case c.atoms["TEXT"]:
		kind = c.atoms["UTF8_STRING"]
	}

	if len(data) <= incrChunkSize {
		set(kind, 8, data)
		return true
	}
	if len(c.transfers) >= maxTransfers {
		return false
	}

	// The program requests each chunk by deleting the property.
	xproto.ChangeWindowAttributes(c.seat.Conn, to, xproto.CwEventMask, []uint32{xproto.EventMaskPropertyChange})
	c.transfers = append(c.transfers, &incrTransfer{to, property, kind, data, time.Now().Add(transferTimeout)})
	set(c.atoms["INCR"], 32, binary.LittleEndian.AppendUint32(nil, uint32(len(data)))) // bounded by maxCopy
	return true
}

// cachedLatin1 returns text in Latin-1. The result is cached, so that up to maxTransfers stalled
// transfers share one copy.
func (c *clipboard) cachedLatin1(text []byte) []byte {
	isCached := len(c.latin1Source) == len(text) && (len(text) == 0 || &c.latin1Source[0] == &text[0])
	if !isCached {
		c.latin1Source = text
		c.latin1Cache = copies.Latin1(text)
	}
	return c.latin1Cache
}

// sendNextChunk continues an incremental transfer. An empty chunk marks the end.
func (c *clipboard) sendNextChunk(to xproto.Window, property xproto.Atom) {
	i := slices.IndexFunc(c.transfers, func(t *incrTransfer) bool { return t.requestor == to && t.property == property })
	if i < 0 {
		return
	}

	t := c.transfers[i]
	n := min(len(t.remaining), incrChunkSize)
	xproto.ChangeProperty(c.seat.Conn, xproto.PropModeReplace, to, property, t.target, 8, uint32(n), t.remaining[:n]) // bounded by incrChunkSize
	t.remaining = t.remaining[n:]
	t.deadline = time.Now().Add(transferTimeout)
	if n == 0 {
		c.transfers = slices.Delete(c.transfers, i, i+1)
	}
}

// expireTransfers abandons transfers whose programs have stopped reading or responding.
func (c *clipboard) expireTransfers(now time.Time) {
	c.transfers = slices.DeleteFunc(c.transfers, func(t *incrTransfer) bool { return now.After(t.deadline) })
	if c.reading.state != readIdle && now.After(c.reading.deadline) {
		c.reading = selectionRead{}
	}
}
