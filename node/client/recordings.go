package client

import (
	"strings"

	"warren/session/recording"
)

// RecordingWords shortens a session's note that begins with the mark of a recording, for a list.
func RecordingWords(note string) (said string, isRecorded bool) {
	mark, isRecorded := recording.ParseMark(note)
	said = "Recorded"
	if mark.Cut {
		said += ", but cut short"
	}
	if _, rest, found := strings.Cut(note, ";"); found {
		said += ";" + rest
	}

	return said, isRecorded
}
