package recording

import (
	"bytes"
	"strings"

	recordingv1 "warren/api/warren/recording/v1"
	"warren/internal/safetext"
	"warren/session"
	"warren/session/vt"
)

const (
	// MaxSearch bounds the text that is searched for, in bytes.
	MaxSearch = vt.LineOverlap
	// maxMatches is how many matches a Search keeps.
	maxMatches = 5
	// margin is how many bytes of its line a match shows on either side.
	margin = 80
)

// Search finds a text in the recorded events of a terminal or a command, ignoring case and control
// sequences.
type Search struct {
	text    []byte
	lines   vt.Lines
	millis  int64
	matches []*recordingv1.Match
}

// NewSearch returns a search for text, which has at most MaxSearch bytes.
func NewSearch(text string) *Search {
	text = strings.ReplaceAll(text, "\t", " ") // as vt.Lines does with the output
	s := &Search{text: bytes.ToLower([]byte(text))}
	s.lines.Line = s.searchLine
	return s
}

// Add searches the next event, and reports whether there is still room for more matches.
func (s *Search) Add(e Event) bool {
	switch e.Kind {
	case session.EventCommand:
		s.millis = e.Millis
		s.lines.Add(e.Data)
		s.lines.End()
	case session.EventOutput:
		s.millis = e.Millis
		s.lines.Add(e.Data)
	case session.EventSize, session.EventScreen, session.EventSnapshot: // these have no text
	}
	return len(s.matches) < maxMatches
}

// Matches returns the first matching lines, as printable text. Call it after the last event.
func (s *Search) Matches() []*recordingv1.Match {
	s.lines.End()
	return s.matches
}

func (s *Search) searchLine(line []byte) {
	lower := bytes.ToLower(line)
	at := bytes.Index(lower, s.text)
	if at < 0 || len(s.matches) == maxMatches {
		return
	}

	if len(lower) != len(line) { // lower-casing has changed the length, so at is no offset into line
		line = lower
	}
	shown := line[max(0, at-margin):min(len(line), at+len(s.text)+margin)]
	printable := safetext.Printable(strings.ToValidUTF8(string(shown), ""), ' ')
	s.matches = append(s.matches, &recordingv1.Match{Millis: s.millis, Line: strings.TrimSpace(printable)})
}
