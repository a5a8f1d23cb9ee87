package vnc

import (
	"bytes"
	"compress/zlib"
	"context"
	"encoding/binary"
	"io"
	"strconv"
	"sync/atomic"
	"time"
	"unicode/utf8"

	warrenv1 "warren/api/warren/v1"
	"warren/session/screen"
	"warren/session/screen/copies"
	"warren/session/screen/words"
)

// This file relays clipboard text between the viewer (the technician's page) and a VNC server. "In"
// is towards the server, and "out" is towards the viewer; the policy grants each separately. The
// seat is a session's keyboard, pointer and clipboard, and a view-only session has none.

// maxCopy limits a copied text, in bytes.
const maxCopy = 1 << 20

// Plain RFB sends a copied text immediately, in Latin-1. With the Extended Clipboard, which a
// negative length marks, one side notifies, the other requests, and the first provides UTF-8.
const (
	formatText    uint32 = 1
	actionCaps    uint32 = 1 << 24
	actionRequest uint32 = 1 << 25
	actionNotify  uint32 = 1 << 27
	actionProvide uint32 = 1 << 28
)

// clipboard is the state of clipboard sharing between a viewer and a VNC server.
type clipboard struct {
	receiver copies.Receiver        // reassembles the content that the viewer sends in parts
	sendRate copies.Rate            // used only by the reader goroutine
	extended atomic.Bool            // the server supports the Extended Clipboard
	offered  atomic.Pointer[[]byte] // the viewer's last text, compressed
}

// Clipboard reports in which directions the session may copy.
func (s *seat) Clipboard() (in, out bool) {
	r := s.options.Request.Rights
	return r.ClipboardIn, r.ClipboardOut
}

func (s *seat) recordAudit(what string) {
	if note := s.options.Request.Note; note != nil {
		note(what)
	}
}

// copyIn adds a part of the viewer's clipboard content, and passes the complete text to the server.
func (s *seat) copyIn(part *warrenv1.ScreenClipboard) error {
	if inAllowed, _ := s.Clipboard(); !inAllowed {
		return screen.Unable(words.NoCopyIn.Say())
	}

	whole, err := s.clip.receiver.Add(part, maxCopy)
	switch {
	case whole.Data == nil: // the part was refused or, if err is nil, more parts will follow
		return err
	case whole.Mime != copies.Text:
		return screen.Unable(words.VNCTextOnly.Say())
	}

	s.recordAudit(whole.Describe("to the host"))
	text := unixLines(whole.Data)
	if !s.clip.extended.Load() {
		text = copies.Latin1(text)
		return s.display.conn.send(clientCutText, [3]byte{}, uint32(len(text)), text)
	}

	packed := compressText(bytes.ReplaceAll(text, []byte("\n"), []byte("\r\n")))
	s.clip.offered.Store(&packed)
	return s.sendAction(actionNotify, nil)
}

func unixLines(text []byte) []byte { return bytes.ReplaceAll(text, []byte("\r\n"), []byte("\n")) }

func compressText(text []byte) []byte {
	var out bytes.Buffer
	z := zlib.NewWriter(&out)
	_, _ = z.Write(encodeFields(uint32(len(text)+1), text, byte(0)))
	_ = z.Flush() // servers expect a stream that has not ended
	return out.Bytes()
}

// sendAction sends a message of the Extended Clipboard. Its negative length includes the flags.
func (s *seat) sendAction(action uint32, body []byte) error {
	return s.display.conn.send(clientCutText, [3]byte{}, int32(-4-len(body)), action|formatText, body)
}

// readCutText reads a ServerCutText message, which carries the server's clipboard.
func (d *display) readCutText(ctx context.Context) {
	d.conn.skip(3)
	length := int64(int32(d.conn.readUint32()))
	size := max(length, -length)
	s := d.seat.Load()

	// Discard an oversized text, throttled by the limit on the work that a server may cause.
	if size > maxCopy {
		for ; size > 0 && d.conn.err == nil; size -= maxCopy {
			d.conn.skip(int(min(size, maxCopy)))
			d.spendBudget(ctx, costMessage)
		}
		if s != nil && s.reserveCopyOut() {
			s.notifyTooLarge()
		}
		return
	}

	body := d.conn.readBytes(int(size))
	switch {
	case s == nil || d.conn.err != nil: // a view-only session or a failed read: drop the text
	case length <= -4: // Extended Clipboard
		d.conn.recordError(s.handleAction(binary.BigEndian.Uint32(body), body[4:]))
	case length > 0 && s.reserveCopyOut(): // plain Latin-1
		var text []byte
		for _, b := range body {
			text = utf8.AppendRune(text, rune(b))
		}
		s.copyOut(text)
	}
}

// handleAction responds to a message of the Extended Clipboard.
func (s *seat) handleAction(flags uint32, body []byte) error {
	_, outAllowed := s.Clipboard()
	switch offered := s.clip.offered.Load(); {
	case flags&formatText == 0: // other formats than text are ignored
	case flags&actionCaps != 0:
		s.clip.extended.Store(flags&actionNotify != 0)
		const unasked = uint32(0) // how many bytes the server may provide without a request
		return s.sendAction(actionCaps|actionRequest|actionNotify|actionProvide, encodeFields(unasked))
	case flags&actionRequest != 0 && offered != nil:
		return s.sendAction(actionProvide, *offered)
	case flags&actionNotify != 0 && outAllowed:
		return s.sendAction(actionRequest, nil)
	case flags&actionProvide != 0 && s.reserveCopyOut():
		s.copyOutCompressed(body)
	}
	return nil
}

// copyOutCompressed sends a compressed text to the viewer. A damaged text is dropped.
func (s *seat) copyOutCompressed(body []byte) {
	var size uint32
	z, err := zlib.NewReader(bytes.NewReader(body))
	if err != nil || binary.Read(z, binary.BigEndian, &size) != nil {
		return
	}
	if size > maxCopy {
		s.notifyTooLarge()
		return
	}

	text := make([]byte, size)
	if _, err := io.ReadFull(z, text); err == nil {
		s.copyOut(bytes.ToValidUTF8(text, []byte("\uFFFD")))
	}
}

// reserveCopyOut reports whether the session's rights and the rate limit allow another text to be
// sent to the viewer, and counts that text against the limit.
func (s *seat) reserveCopyOut() bool {
	_, outAllowed := s.Clipboard()
	if outAllowed && s.clip.sendRate.Spent(time.Now()) {
		s.clip.sendRate.ReportDropped(time.Now(), s.notifyViewer)
	}
	return outAllowed && s.clip.sendRate.Take(time.Now())
}

func (s *seat) notifyTooLarge() {
	s.notifyViewer(words.CopyStaysThere.Say(strconv.Itoa(maxCopy >> 20)))
}

// copyOut audits a text from the server, and sends it to the viewer.
func (s *seat) copyOut(text []byte) {
	c := copies.Content{Mime: copies.Text, Data: unixLines(bytes.TrimRight(text, "\x00"))}
	if len(c.Data) > 0 {
		s.recordAudit(c.Describe("from the host"))
		_ = c.Send(s.options.Emit) // fails when the session ends
	}
}
