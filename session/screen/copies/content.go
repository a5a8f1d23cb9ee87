package copies

import (
	"bytes"
	"errors"
	"fmt"
	"strconv"
	"time"
	"unicode/utf8"

	warrenv1 "warren/api/warren/v1"
	"warren/session"
	"warren/session/screen"
	"warren/session/screen/words"
)

// In a remote desktop session, clipboard content travels in both directions between the viewer (the
// technician's page) and the device. One transfer, or copy, is split into parts that fit a message.

const (
	// PerMinute limits the clipboard transfers per minute in each direction, because each one adds
	// a record to the audit log.
	PerMinute = 12
	// PartSize is how many bytes of clipboard content one event carries.
	PartSize = 12 << 10

	// Text and PNG are the MIME types that a Content can have.
	Text     = "text/plain;charset=utf-8"
	PNG      = "image/png"
	magicPNG = "\x89PNG\r\n\x1a\n"
)

// Content is what a clipboard holds: a text or an image.
type Content struct {
	Mime string
	Data []byte
}

// Describe returns the line for the audit log. direction is a phrase such as "to the device".
func (c Content) Describe(direction string) string {
	what := "text"
	if c.Mime == PNG {
		what = "a picture"
	}
	return fmt.Sprintf("copied %s, %d bytes, %s", what, len(c.Data), direction)
}

// Check returns an error if the MIME type is unsupported, or the data does not match it.
func (c Content) Check() error {
	switch {
	case c.Mime == Text && !utf8.Valid(c.Data):
		return errors.New("text that is not UTF-8")
	case c.Mime == PNG && !bytes.HasPrefix(c.Data, []byte(magicPNG)):
		return errors.New("a picture that is no PNG")
	case c.Mime != Text && c.Mime != PNG:
		return fmt.Errorf("%.40q, which is neither text nor a PNG", c.Mime)
	}
	return nil
}

// Rate limits clipboard transfers to PerMinute in each window of one minute.
type Rate struct {
	windowStart time.Time
	count       int
	reportedAt  time.Time
}

// Take counts a transfer, and reports whether it is within the limit.
func (r *Rate) Take(now time.Time) bool {
	if now.Sub(r.windowStart) >= time.Minute {
		r.windowStart = now
		r.count = 0
	}

	r.count++
	return r.count <= PerMinute
}

// Spent reports whether the current minute's limit is used up.
func (r *Rate) Spent(now time.Time) bool {
	return now.Sub(r.windowStart) < time.Minute && r.count >= PerMinute
}

// ReportDropped tells the viewer, at most once a second, that a copy from the device is over the
// limit. say may be nil.
func (r *Rate) ReportDropped(now time.Time, say func(words.Sentence)) {
	if say != nil && now.Sub(r.reportedAt) >= time.Second {
		r.reportedAt = now
		say(words.CopyNotFetched.Say(strconv.Itoa(PerMinute)))
	}
}

// Latin1 converts UTF-8 text to ISO 8859-1. Characters outside that set become question marks.
func Latin1(text []byte) (out []byte) {
	for _, r := range string(text) {
		if r > 0xff {
			r = '?'
		}
		out = append(out, byte(r))
	}
	return out
}

// Send emits the content in parts.
func (c Content) Send(emit func(*warrenv1.ScreenEvent) error) error {
	for at := 0; at < len(c.Data); at += PartSize {
		part := &warrenv1.ScreenClipboard{Mime: c.Mime, Total: uint32(len(c.Data)), Offset: uint32(at), Part: c.Data[at:min(at+PartSize, len(c.Data))]}
		if err := emit(&warrenv1.ScreenEvent{Event: &warrenv1.ScreenEvent_Clipboard{Clipboard: part}}); err != nil {
			return err
		}
	}
	return nil
}

// Receiver reassembles the clipboard content that a viewer sends in parts.
type Receiver struct {
	partial Content
	total   int
	rate    Rate
}

// Add adds a part of content that may have at most limit bytes in all. It returns the zero Content
// until the last part has arrived. An error wraps session.ErrInvalid if the viewer broke the
// protocol, which ends the session. If a limit was exceeded, it wraps screen.ErrUnable and carries
// a message for the technician, and the session continues.
func (r *Receiver) Add(part *warrenv1.ScreenClipboard, limit uint32) (Content, error) {
	if part.GetTotal() > limit {
		return Content{}, screen.Unable(words.CopyTooLarge.Say(strconv.Itoa(int(limit >> 20))))
	}

	if part.GetOffset() == 0 { // a new transfer replaces an unfinished one
		r.partial = Content{Mime: part.GetMime()}
		r.total = int(part.GetTotal())
	}
	switch {
	case part.GetMime() != r.partial.Mime || int(part.GetOffset()) != len(r.partial.Data) || int(part.GetTotal()) != r.total:
		return Content{}, fmt.Errorf("a part of a copy out of turn: %w", session.ErrInvalid)
	case len(r.partial.Data)+len(part.GetPart()) > r.total || r.total == 0:
		return Content{}, fmt.Errorf("a copy longer than it says: %w", session.ErrInvalid)
	}

	r.partial.Data = append(r.partial.Data, part.GetPart()...)
	if len(r.partial.Data) < r.total {
		return Content{}, nil
	}

	whole := r.partial
	r.partial = Content{}
	r.total = 0

	if err := whole.Check(); err != nil {
		return Content{}, fmt.Errorf("%w: %w", err, session.ErrInvalid)
	}
	if !r.rate.Take(time.Now()) {
		return Content{}, screen.Unable(words.TooManyCopies.Say(strconv.Itoa(PerMinute)))
	}
	return whole, nil
}
