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
	// MaxCopy limits one clipboard transfer, in bytes.
	MaxCopy = 8 << 20
	// transferTimeout is how long a program may take to write or to read clipboard content.
	transferTimeout = 10 * time.Second
)

// textTypes returns the type names under which programs offer UTF-8, the best first.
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

// readCopy reads clipboard content of a type that bestType has chosen, passes it to sink, and
// closes the pipe.
func readCopy(pipe *os.File, mime string, sink Sink) {
	defer pipe.Close()
	_ = pipe.SetReadDeadline(time.Now().Add(transferTimeout)) // only a pipe can block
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

// writeCopy writes content to a program that pastes, closes the pipe, and reports whether all of it
// was written.
func writeCopy(pipe *os.File, c copies.Content) bool {
	defer pipe.Close()
	_ = pipe.SetWriteDeadline(time.Now().Add(transferTimeout)) // only a pipe can block
	_, err := pipe.Write(c.Data)
	return err == nil
}
