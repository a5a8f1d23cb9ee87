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
// (docs.asciinema.org/manual/asciicast/v2). It omits the sequences that vt.Mute removes, so that a
// terminal that plays the file answers no queries.
type Cast struct {
	out         *json.Encoder
	header      castHeader
	wroteHeader bool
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

// NewCast returns a Cast that writes to w. The header is written with the first output.
func NewCast(w io.Writer, title string, started time.Time) *Cast {
	out := json.NewEncoder(w)
	out.SetEscapeHTML(false)
	return &Cast{out: out, header: castHeader{Version: 2, Width: 80, Height: 24, Timestamp: started.Unix(), Title: title}}
}

// Add converts the next event.
func (c *Cast) Add(e Event) error {
	c.millis = e.Millis
	switch e.Kind {
	case session.EventOutput:
		c.unfinished = append(c.unfinished, e.Data...)
		whole := len(c.unfinished) - vt.Unfinished(c.unfinished)
		err := c.writeOutput(c.unfinished[:whole])
		c.unfinished = append(c.unfinished[:0], c.unfinished[whole:]...)
		return err
	case session.EventSize:
		if c.wroteHeader {
			return c.writeEvent("r", e.Data)
		}
		_, _ = fmt.Sscanf(string(e.Data), "%dx%d", &c.header.Width, &c.header.Height) // else the default stays
	case session.EventCommand:
		c.header.Command = string(e.Data)
	case session.EventScreen, session.EventSnapshot: // a desktop's events have no place in asciicast
	}
	return nil
}

// Close writes any buffered output, and the header if it has not been written.
func (c *Cast) Close() error {
	if err := c.writeOutput(c.unfinished); err != nil {
		return err
	}
	return c.ensureHeader()
}

func (c *Cast) ensureHeader() error {
	if c.wroteHeader {
		return nil
	}
	c.wroteHeader = true
	return c.out.Encode(c.header)
}

func (c *Cast) writeOutput(data []byte) error {
	vt.Mute(vt.Modes{}, data) // overwrites queries and bells with NULs
	data = bytes.ReplaceAll(data, []byte{0}, nil)
	if len(data) == 0 {
		return nil
	}
	return c.writeEvent("o", data)
}

func (c *Cast) writeEvent(code string, data []byte) error {
	if err := c.ensureHeader(); err != nil {
		return err
	}
	return c.out.Encode([]any{float64(c.millis) / 1000, code, string(data)})
}
