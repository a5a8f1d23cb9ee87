package wayland

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"image"
	"net"
	"sync"
	"time"

	"warren/session/screen"
	"warren/session/screen/copies"
	"warren/session/screen/keys"
	"warren/session/screen/tiles"
	"warren/session/screen/wayland/compositor"
	"warren/session/screen/words"
)

// The node (warren's agent) shows a Wayland desktop to a remote technician through a helper
// process, which captures the screen and injects input. The node sends requests and the helper
// sends reports, as lines of JSON. Both are the same binary, but the helper runs as the desktop's
// user, so the node validates every report. A words.Sentence is a translatable message for the
// technician: a code and its arguments.

const (
	// maxLine is enough for the largest clipboard content in base64.
	maxLine = 2 * compositor.MaxCopy
	// sendTimeout is how long either end may take to read a message.
	sendTimeout = 10 * time.Second
	// sharedBytes is the size of the shared memory. Only the pages of the picture are ever used.
	sharedBytes = 4 * tiles.MaxPixels
	// maxCursorSide limits a cursor's width and height, in pixels. maxName limits names, in bytes.
	maxCursorSide = 512
	maxName       = 64
)

// op is what a helper is asked to do.
type op string

const (
	opGreet      op = "greet"  // find out whether the desktop can be shown
	opLayout     op = "layout" // capture from now on
	opAskConsent op = "ask"    // show the consent dialog
	opShowBanner op = "tell"   // show the session banner
	opCancel     op = "cancel" // close the window of the request with this ID; no response of its own
	opKeys       op = "strike" // press and release keys
	opPoint      op = "point"  // move the pointer and set its buttons
	opScroll     op = "scroll" // turn the wheel
	opCopy       op = "copy"   // set the desktop's clipboard
)

// request is a command from the node. Op decides which of the other fields are set.
type request struct {
	ID       uint64
	Op       op
	Options  compositor.Options `json:",omitzero"` // opGreet, opLayout
	Watching screen.Watching    `json:",omitzero"` // opAskConsent, opShowBanner: the session to describe
	Row      int                `json:",omitzero"` // opShowBanner: its place among the stacked banners
	Strokes  []keys.Stroke      `json:",omitzero"` // opKeys
	At       image.Point        `json:",omitzero"` // opPoint
	Buttons  uint32             `json:",omitzero"` // opPoint
	Notches  []byte             `json:",omitzero"` // opScroll
	Copy     copies.Content     `json:",omitzero"` // opCopy
}

// report is the response to the request with the same ID, or an unsolicited update if ID is 0.
type report struct {
	ID      uint64         `json:",omitzero"`
	Outcome outcome        `json:",omitzero"`
	Desktop string         `json:",omitzero"` // answers opGreet with a name such as "GNOME"
	Layout  *screen.Layout `json:",omitzero"` // answers opLayout

	Changed bool              `json:",omitzero"` // the capture has ended, and opLayout begins another
	Stopped bool              `json:",omitzero"` // the person at the desktop has ended the capture
	Damage  []image.Rectangle `json:",omitzero"` // the repainted areas
	Pointer *image.Point      `json:",omitzero"`
	Cursor  *screen.Cursor    `json:",omitzero"`
	Copy    copies.Content    `json:",omitzero"` // the desktop's new clipboard content
	Note    words.Sentence    `json:",omitzero"` // a message to show to the technician

	BannerShown *bool `json:",omitzero"` // whether the banner of opShowBanner is on the screen
}

// validate refuses a report that the node could not safely act on.
func (r *report) validate() error {
	sentences := []words.Sentence{r.Note, r.Outcome.Said}
	if r.Layout != nil {
		if err := checkLayout(r.Layout); err != nil {
			return err
		}
		sentences = append(sentences, r.Layout.Limits...)
	}
	for _, s := range sentences {
		if !isAllowedMessage(s) {
			return fmt.Errorf("the sentence %.40q", s.Code)
		}
	}

	if c := r.Cursor; c != nil {
		if min(c.Size.X, c.Size.Y) < 0 || max(c.Size.X, c.Size.Y) > maxCursorSide || len(c.RGBA) != 4*c.Size.X*c.Size.Y {
			return fmt.Errorf("a pointer of size %v in %d bytes", c.Size, len(c.RGBA))
		}
	}

	if len(r.Copy.Data) > compositor.MaxCopy || len(r.Desktop) > maxName {
		return errors.New("a copy or a name that is too long")
	}
	if r.Copy.Data != nil {
		return r.Copy.Check()
	}
	return nil
}

func checkLayout(l *screen.Layout) error {
	if !isSupportedSize(l.Size) || len(l.Monitors) > screen.MaxMonitors || len(l.Limits) > screen.MaxMonitors {
		return fmt.Errorf("a picture of size %v with %d monitors", l.Size, len(l.Monitors))
	}

	for _, m := range l.Monitors {
		if m.Bounds.Empty() || !m.Bounds.In(image.Rectangle{Max: l.Size}) || len(m.Name) > maxName {
			return fmt.Errorf("the monitor %.40q at %v", m.Name, m.Bounds)
		}
	}
	return nil
}

// isSupportedSize reports whether a picture of this size can be shown.
func isSupportedSize(size image.Point) bool {
	return min(size.X, size.Y) > 0 && max(size.X, size.Y) <= tiles.MaxSide && size.X*size.Y <= tiles.MaxPixels
}

// isAllowedMessage reports whether a message from a helper may be shown to the technician. It must
// be empty or have a code that genuine helpers use, with the right number of arguments.
func isAllowedMessage(s words.Sentence) bool {
	const maxArgument = 200
	for _, argument := range s.Args {
		if len(argument) > maxArgument {
			return false
		}
	}

	switch s.Code {
	case "", words.Locked, words.NoMonitors, words.NoPicture, words.NoXwayland, words.NoVirtualInput, words.NoClipboard, words.LayoutOnly,
		words.NoLayout, words.Asleep, words.KDERefuses, words.KDENeedsOpenGL:
		return len(s.Args) == 0
	case words.UnknownCompositor, words.MonitorOff, words.NoCapture, words.NotCopied, words.CopyStaysThere:
		return len(s.Args) == 1
	case words.TooLarge:
		return len(s.Args) == 2
	default:
		return false
	}
}

// outcome is a serialised error from the helper. The zero value means success.
type outcome struct {
	// Text is the text of an error that has no message for the technician.
	Text string
	// Said is the error's message for the technician.
	Said words.Sentence `json:",omitzero"`
	// Unable means that Said is about one unsupported operation (screen.ErrUnable). Otherwise the
	// whole desktop cannot be shown (*screen.Unavailable).
	Unable bool `json:",omitzero"`
}

// sentinelErrors returns the errors that errors.Is still recognises after serialisation.
func sentinelErrors() []error {
	return []error{screen.ErrGone, screen.ErrNoConsent, screen.ErrNoAnswer, screen.ErrStopped}
}

func outcomeOf(err error) outcome {
	var unavailable *screen.Unavailable
	switch {
	case err == nil:
		return outcome{}
	case errors.As(err, &unavailable):
		return outcome{Said: unavailable.Said}
	case errors.Is(err, screen.ErrUnable):
		return outcome{Said: screen.SentenceOf(err), Unable: true}
	}

	for _, sentinel := range sentinelErrors() {
		if errors.Is(err, sentinel) {
			return outcome{Text: sentinel.Error()}
		}
	}
	return outcome{Text: err.Error()}
}

func (o outcome) toError() error {
	switch {
	case o.Said.Code != "" && o.Unable:
		return screen.Unable(o.Said)
	case o.Said.Code != "":
		return &screen.Unavailable{Said: o.Said}
	case o.Text == "":
		return nil
	}

	for _, sentinel := range sentinelErrors() {
		if o.Text == sentinel.Error() {
			return sentinel
		}
	}
	return fmt.Errorf("%.200s", o.Text)
}

// channel is one end of the socket between node and helper. Any goroutine may send.
type channel struct {
	conn   net.Conn
	lines  *bufio.Scanner
	sendMu sync.Mutex
}

func newChannel(conn net.Conn) *channel {
	c := &channel{conn: conn, lines: bufio.NewScanner(conn)}
	c.lines.Buffer(nil, maxLine)
	return c
}

// send closes the socket if it fails, which the reading goroutine then notices.
func (c *channel) send(message any) {
	c.sendMu.Lock()
	defer c.sendMu.Unlock()
	if c.conn.SetWriteDeadline(time.Now().Add(sendTimeout)) != nil || json.NewEncoder(c.conn).Encode(message) != nil {
		c.conn.Close()
	}
}

func (c *channel) receive(message any) error {
	if !c.lines.Scan() {
		return errors.Join(net.ErrClosed, c.lines.Err())
	}
	return json.Unmarshal(c.lines.Bytes(), message)
}
