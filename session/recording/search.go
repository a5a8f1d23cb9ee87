package recording

import (
	"bytes"
	"slices"
	"sort"
	"strings"

	recordingv1 "warren/api/warren/recording/v1"
	"warren/internal/fold"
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

// Search finds a text in the recorded events of a terminal or a command. It ignores letter case,
// accents, control sequences, and how many spaces stand between words.
type Search struct {
	text  []byte
	lines vt.Lines
	// millis is the time of the newest event.
	millis int64
	// appeared is when the text has appeared in the unfinished line, if isOnScreen.
	appeared   int64
	isOnScreen bool
	matches    []*recordingv1.Match
	buffer     []byte
}

// NewSearch returns a search for text, which has at most MaxSearch bytes.
func NewSearch(text string) *Search {
	s := &Search{text: []byte(strings.Join(fold.Words(text), " "))}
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
		// A prompt may stand for long, and be erased by the event that ends its line.
		if !s.isOnScreen {
			s.appeared = e.Millis
		}
		s.isOnScreen = s.isIn(s.lines.Unfinished())
	case session.EventSize, session.EventScreen, session.EventSnapshot: // these have no text
	}
	return len(s.matches) < maxMatches
}

// Matches returns the first matching lines, as printable text. Call it after the last event.
func (s *Search) Matches() []*recordingv1.Match {
	s.lines.End()
	return s.matches
}

func (s *Search) isIn(line []byte) bool {
	s.buffer = fold.Append(s.buffer[:0], string(line))
	s.buffer = slices.CompactFunc(s.buffer, func(a, b byte) bool { return a == ' ' && b == ' ' })
	return bytes.Contains(s.buffer, s.text)
}

func (s *Search) searchLine(line []byte) {
	millis := s.millis
	if s.isOnScreen {
		millis = s.appeared
	}
	s.isOnScreen = false
	if len(s.matches) == maxMatches || !s.isIn(line) {
		return
	}

	// Folding changes lengths, so the match's end is found as the shortest prefix that has the text.
	end := sort.Search(len(line), func(n int) bool { return s.isIn(line[:n]) })
	shown := line[max(0, end-len(s.text)-margin):min(len(line), end+margin)]
	printable := safetext.Printable(strings.ToValidUTF8(string(shown), ""), ' ')
	s.matches = append(s.matches, &recordingv1.Match{Millis: millis, Line: strings.TrimSpace(printable)})
}
