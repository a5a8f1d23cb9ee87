package recording

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"

	"warren/session"
)

// MarkWord is in the text of every Mark, so that a search of the audit log can skip other records.
const MarkWord = " recording "

const (
	customerWords  = "of customer "
	chainFormat    = "has %d chunks with the hash %s"
	cutWords       = " and is cut short"
	inputFormat    = "; %d bytes of standard input are not recorded"
	noPictureWords = "; no picture was shown"
)

// Mark is a device's entry in the audit log about a recording. It either announces the recording,
// or confirms its chunks with a hash. Controllers reject an audit note with an unknown field, so
// the mark is the beginning of the note's text, up to any semicolon:
//
//	terminal recording ID of customer CODE
//	terminal recording ID has 12 chunks with the hash HASH and is cut short
//
// One remark may follow the hash, behind a semicolon.
type Mark struct {
	Kind, ID string // Kind is "terminal", "command" or "desktop"
	// Customer is only in the mark that opens a recording.
	Customer string
	// Head is the head of the hash chain after that many Chunks. It is zero in the mark that opens
	// a recording.
	Head   [sha256.Size]byte
	Chunks uint64
	// Cut is true if the rest of the session was not recorded.
	Cut bool
	// OmittedInput is how many bytes a command without a terminal was sent on standard input.
	OmittedInput uint64
	// NoPicture is true for a desktop that ended before it showed anything.
	NoPicture bool
}

// Confirms reports whether the mark has a hash.
func (m Mark) Confirms() bool { return m.Head != [sha256.Size]byte{} }

func (m Mark) String() string {
	text := m.Kind + MarkWord + m.ID
	switch {
	case m.Confirms():
		text += " " + fmt.Sprintf(chainFormat, m.Chunks, hex.EncodeToString(m.Head[:]))
		if m.Cut {
			text += cutWords
		}
		text += m.remark()
	case m.Customer != "":
		text += " " + customerWords + m.Customer
	}
	return text
}

func (m Mark) remark() string {
	switch {
	case m.NoPicture:
		return noPictureWords
	case m.OmittedInput > 0:
		return fmt.Sprintf(inputFormat, m.OmittedInput)
	}
	return ""
}

// withRemark returns m with the remark that text begins with, if it does.
func (m Mark) withRemark(text string) Mark {
	remarked := m
	remarked.NoPicture = strings.HasPrefix(text, noPictureWords)
	_, _ = fmt.Sscanf(text, inputFormat, &remarked.OmittedInput) // the comparison below decides
	if m.Confirms() && strings.HasPrefix(text, remarked.remark()) {
		return remarked
	}
	return m
}

// ParseMark reads the mark that a note's text begins with, if it has one.
func ParseMark(note string) (m Mark, ok bool) {
	text, _, _ := strings.Cut(note, ";")
	var rest string
	m.Kind, rest, _ = strings.Cut(text, MarkWord)
	m.ID, rest, _ = strings.Cut(rest, " ")
	kinds := []string{session.TerminalRecording, session.CommandRecording, session.DesktopRecording}
	if !slices.Contains(kinds, m.Kind) || !ValidID(m.ID) {
		return Mark{}, false
	}

	var hash string
	if _, err := fmt.Sscanf(rest, chainFormat, &m.Chunks, &hash); err == nil {
		head, _ := hex.DecodeString(hash) // the comparison below rejects invalid hex
		copy(m.Head[:], head)
		m.Cut = strings.HasSuffix(rest, cutWords)
	} else {
		m.Customer = strings.TrimPrefix(rest, customerWords)
	}

	ok = m.String() == text
	return m.withRemark(note[len(text):]), ok
}
