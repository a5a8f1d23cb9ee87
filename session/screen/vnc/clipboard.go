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

// maxCopy bounds a copied text, in bytes.
const maxCopy = 1 << 20

// Plain RFB sends Latin-1 at once. With the Extended Clipboard, which a negative length
// marks, one side notifies, the other requests, and the first provides UTF-8.
const (
	formatText    uint32 = 1
	actionCaps    uint32 = 1 << 24
	actionRequest uint32 = 1 << 25
	actionNotify  uint32 = 1 << 27
	actionProvide uint32 = 1 << 28
)

type clipboard struct {
	coming   copies.Receiver
	sent     copies.Rate // the reader's
	extended atomic.Bool
	offered  atomic.Pointer[[]byte] // compressed
}

func (s *seat) Clipboard() (in, out bool) {
	r := s.options.Request.Rights
	return r.ClipboardIn, r.ClipboardOut
}

func (s *seat) audit(what string) {
	if note := s.options.Request.Note; note != nil {
		note(what)
	}
}

// copyIn takes a part of what the viewer has copied.
func (s *seat) copyIn(part *warrenv1.ScreenClipboard) error {
	if in, _ := s.Clipboard(); !in {
		return screen.Unable(words.NoCopyIn.Say())
	}
	whole, err := s.clip.coming.Add(part, maxCopy)
	switch {
	case whole.Data == nil:
		return err
	case whole.Mime != copies.Text:
		return screen.Unable(words.VNCTextOnly.Say())
	}
	s.audit(whole.Describe("to the host"))
	text := unixLines(whole.Data)
	if !s.clip.extended.Load() {
		text = copies.Latin1(text)
		return s.d.c.send(clientCutText, [3]byte{}, uint32(len(text)), text)
	}
	packed := deflate(bytes.ReplaceAll(text, []byte("\n"), []byte("\r\n")))
	s.clip.offered.Store(&packed)
	return s.sendAction(actionNotify, nil)
}

func unixLines(text []byte) []byte { return bytes.ReplaceAll(text, []byte("\r\n"), []byte("\n")) }

func deflate(text []byte) []byte {
	var out bytes.Buffer
	z := zlib.NewWriter(&out)
	_, _ = z.Write(encode(uint32(len(text)+1), text, byte(0)))
	_ = z.Flush() // servers expect a stream that has not ended
	return out.Bytes()
}

func (s *seat) sendAction(action uint32, body []byte) error {
	return s.d.c.send(clientCutText, [3]byte{}, int32(-4-len(body)), action|formatText, body)
}

// cutText reads a ServerCutText.
func (d *display) cutText(ctx context.Context) {
	d.c.skip(3)
	length := int64(int32(d.c.u32()))
	size := max(length, -length)
	s := d.seat.Load()
	if size > maxCopy {
		for ; size > 0 && d.c.err == nil; size -= maxCopy {
			d.c.skip(int(min(size, maxCopy)))
			d.spend(ctx, costMessage)
		}
		if s != nil && s.mayCopyOut() {
			s.tooLarge()
		}
		return
	}
	body := d.c.bytes(int(size))
	switch {
	case s == nil || d.c.err != nil:
	case length <= -4:
		d.c.fail(s.action(binary.BigEndian.Uint32(body), body[4:]))
	case length > 0 && s.mayCopyOut():
		var text []byte
		for _, b := range body {
			text = utf8.AppendRune(text, rune(b))
		}
		s.copyOut(text)
	}
}

// action answers a message of the Extended Clipboard.
func (s *seat) action(flags uint32, body []byte) error {
	_, out := s.Clipboard()
	switch offered := s.clip.offered.Load(); {
	case flags&formatText == 0:
	case flags&actionCaps != 0:
		s.clip.extended.Store(flags&actionNotify != 0)
		const unasked = uint32(0) // bytes that it may provide without a request
		return s.sendAction(actionCaps|actionRequest|actionNotify|actionProvide, encode(unasked))
	case flags&actionRequest != 0 && offered != nil:
		return s.sendAction(actionProvide, *offered)
	case flags&actionNotify != 0 && out:
		return s.sendAction(actionRequest, nil)
	case flags&actionProvide != 0 && s.mayCopyOut():
		s.provided(body)
	}
	return nil
}

// provided passes on a compressed text. A damaged one is dropped.
func (s *seat) provided(body []byte) {
	var size uint32
	z, err := zlib.NewReader(bytes.NewReader(body))
	if err != nil || binary.Read(z, binary.BigEndian, &size) != nil {
		return
	}
	if size > maxCopy {
		s.tooLarge()
		return
	}
	text := make([]byte, size)
	if _, err := io.ReadFull(z, text); err == nil {
		s.copyOut(bytes.ToValidUTF8(text, []byte("\uFFFD")))
	}
}

func (s *seat) mayCopyOut() bool {
	_, out := s.Clipboard()
	return out && s.clip.sent.Take(time.Now())
}

func (s *seat) tooLarge() { s.say(words.CopyStaysThere.Say(strconv.Itoa(maxCopy >> 20))) }

func (s *seat) copyOut(text []byte) {
	c := copies.Content{Mime: copies.Text, Data: unixLines(bytes.TrimRight(text, "\x00"))}
	if len(c.Data) > 0 {
		s.audit(c.Describe("from the host"))
		_ = c.Send(s.options.Emit) // fails when the session ends
	}
}
