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

const (
	// PerMinute bounds how often, each way and minute: each is a record of the
	// audit log.
	PerMinute = 12
	// PartSize is how much of a copy one event carries.
	PartSize = 12 << 10

	// Text and PNG are the types of a Content.
	Text     = "text/plain;charset=utf-8"
	PNG      = "image/png"
	magicPNG = "\x89PNG\r\n\x1a\n"
)

// Content is what is copied.
type Content struct {
	Mime string
	Data []byte
}

// Describe is the line for the audit log.
func (c Content) Describe(way string) string {
	what := "text"
	if c.Mime == PNG {
		what = "a picture"
	}
	return fmt.Sprintf("copied %s, %d bytes, %s", what, len(c.Data), way)
}

// Check finds what is not what it says to be.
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

// Rate counts copies within a minute.
type Rate struct {
	since time.Time
	n     int
}

// Take counts one, and tells whether it is allowed.
func (r *Rate) Take(now time.Time) bool {
	if now.Sub(r.since) >= time.Minute {
		r.since = now
		r.n = 0
	}
	r.n++
	return r.n <= PerMinute
}

// Spent tells that no more is taken within this minute.
func (r *Rate) Spent(now time.Time) bool { return now.Sub(r.since) < time.Minute && r.n >= PerMinute }

// Latin1 is a text in ISO 8859-1; what is not in it becomes a question mark.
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

// Receiver puts together what a viewer copies.
type Receiver struct {
	coming Content
	total  int
	count  Rate
}

// Add takes a part of a copy of at most limit bytes. The content is zero until it is
// whole. Errors are those of screen.Seat.Take.
func (r *Receiver) Add(p *warrenv1.ScreenClipboard, limit uint32) (Content, error) {
	if p.GetTotal() > limit {
		return Content{}, screen.Unable(words.CopyTooLarge.Say(strconv.Itoa(int(limit >> 20))))
	}
	if p.GetOffset() == 0 {
		r.coming = Content{Mime: p.GetMime()}
		r.total = int(p.GetTotal())
	}
	switch {
	case p.GetMime() != r.coming.Mime || int(p.GetOffset()) != len(r.coming.Data) || int(p.GetTotal()) != r.total:
		return Content{}, fmt.Errorf("a part of a copy out of turn: %w", session.ErrInvalid)
	case len(r.coming.Data)+len(p.GetPart()) > r.total || r.total == 0:
		return Content{}, fmt.Errorf("a copy longer than it says: %w", session.ErrInvalid)
	}
	r.coming.Data = append(r.coming.Data, p.GetPart()...)
	if len(r.coming.Data) < r.total {
		return Content{}, nil
	}
	whole := r.coming
	r.coming = Content{}
	r.total = 0
	if err := whole.Check(); err != nil {
		return Content{}, fmt.Errorf("%w: %w", err, session.ErrInvalid)
	}
	if !r.count.Take(time.Now()) {
		return Content{}, screen.Unable(words.TooManyCopies.Say(strconv.Itoa(PerMinute)))
	}
	return whole, nil
}
