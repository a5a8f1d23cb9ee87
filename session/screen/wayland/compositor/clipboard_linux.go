package compositor

import (
	"io"
	"os"
	"slices"
	"strconv"
	"time"

	"warren/session/screen/copies"
	"warren/session/screen/words"
)

const (
	// MaxCopy bounds what is copied at once, in bytes.
	MaxCopy = 8 << 20
	// transferTime is how long a program may take to hand over or to fetch a copy.
	transferTime = 10 * time.Second
)

// textTypes are the names under which programs offer UTF-8, the best first.
func textTypes() []string { return []string{copies.Text, "UTF8_STRING", "text/plain"} }

// typesOf lists the types under which a copy is offered.
func typesOf(c copies.Content) []string {
	if c.Mime == copies.Text {
		return textTypes()
	}
	return []string{c.Mime}
}

// bestType chooses among the types that a program offers, and prefers text. It returns "" if
// none can be copied.
func bestType(offered []string) string {
	for _, name := range append(textTypes(), copies.PNG) {
		if slices.Contains(offered, name) {
			return name
		}
	}
	return ""
}

// readCopy reads a copy of a type that bestType has chosen, and closes the pipe.
func readCopy(pipe *os.File, mime string, sink Sink) {
	defer pipe.Close()
	_ = pipe.SetReadDeadline(time.Now().Add(transferTime)) // only a pipe can block
	data, err := io.ReadAll(io.LimitReader(pipe, MaxCopy+1))
	c := copies.Content{Mime: copies.Text, Data: data}
	if mime == copies.PNG {
		c.Mime = copies.PNG
	}
	switch {
	case len(data) > MaxCopy:
		sink.Note(words.CopyStaysThere.Say(strconv.Itoa(MaxCopy >> 20)))
	case err == nil && len(data) > 0 && c.Check() == nil:
		sink.Copied(c)
	}
}

// writeCopy hands a copy to a program that pastes, closes the pipe, and tells whether all was taken.
func writeCopy(pipe *os.File, c copies.Content) bool {
	defer pipe.Close()
	_ = pipe.SetWriteDeadline(time.Now().Add(transferTime)) // only a pipe can block
	_, err := pipe.Write(c.Data)
	return err == nil
}
