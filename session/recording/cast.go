package recording

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"time"

	"warren/session"
	"warren/session/vt"
)

// Cast writes the events of a terminal or a command as asciicast v2
// (docs.asciinema.org/manual/asciicast/v2). It leaves out what vt.Mute does, so that a terminal
// that plays the file answers no queries.
type Cast struct {
	out    *json.Encoder
	header castHeader
	begun  bool
	// unfinished is the end of the output that the next event may complete. The format needs
	// whole characters, and vt.Mute whole sequences.
	unfinished []byte
	millis     int64
}

type castHeader struct {
	Version   int    `json:"version"`
	Width     int    `json:"width"`
	Height    int    `json:"height"`
	Timestamp int64  `json:"timestamp"`
	Command   string `json:"command,omitempty"`
	Title     string `json:"title"`
}

// NewCast writes nothing yet.
func NewCast(w io.Writer, title string, started time.Time) *Cast {
	out := json.NewEncoder(w)
	out.SetEscapeHTML(false)
	return &Cast{out: out, header: castHeader{Version: 2, Width: 80, Height: 24, Timestamp: started.Unix(), Title: title}}
}

// Add takes the next event.
func (c *Cast) Add(e Event) error {
	c.millis = e.Millis
	switch e.Kind {
	case session.EventOutput:
		c.unfinished = append(c.unfinished, e.Data...)
		whole := len(c.unfinished) - vt.Unfinished(c.unfinished)
		err := c.output(c.unfinished[:whole])
		c.unfinished = append(c.unfinished[:0], c.unfinished[whole:]...)
		return err
	case session.EventSize:
		if c.begun {
			return c.event("r", e.Data)
		}
		_, _ = fmt.Sscanf(string(e.Data), "%dx%d", &c.header.Width, &c.header.Height) // else the default stays
	case session.EventCommand:
		c.header.Command = string(e.Data)
	case session.EventScreen, session.EventSnapshot:
	}
	return nil
}

// Close writes what is left.
func (c *Cast) Close() error {
	if err := c.output(c.unfinished); err != nil {
		return err
	}
	return c.begin()
}

func (c *Cast) begin() error {
	if c.begun {
		return nil
	}
	c.begun = true
	return c.out.Encode(c.header)
}

func (c *Cast) output(data []byte) error {
	vt.Mute(vt.Modes{}, data)
	data = bytes.ReplaceAll(data, []byte{0}, nil)
	if len(data) == 0 {
		return nil
	}
	return c.event("o", data)
}

func (c *Cast) event(code string, data []byte) error {
	if err := c.begin(); err != nil {
		return err
	}
	return c.out.Encode([]any{float64(c.millis) / 1000, code, string(data)})
}
