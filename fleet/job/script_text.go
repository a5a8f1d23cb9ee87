package job

import (
	"bytes"

	"warren/internal/textfile"
)

// ScriptText undoes what editors do to a script: UTF-16, a byte order mark, and line ends
// of CRLF or CR. A script whose first line ends in LF alone keeps its other bytes, which
// may be an archive.
func ScriptText(text []byte) []byte {
	text = textfile.DecodeStored(text)
	line, rest, ended := bytes.Cut(text, []byte("\n"))
	inner := bytes.TrimRight(line, "\r")
	// A CR within a command may be meant. It is not in a comment, or where no LF follows.
	crEndsLines := !ended || bytes.Contains(inner, []byte("\r")) && (len(rest) == 0 && !quotesCR(inner) || bytes.HasPrefix(inner, []byte("#")))
	if !crEndsLines && len(inner) == len(line) {
		return text
	}
	lines := bytes.Split(text, []byte("\n"))
	for i := range len(lines) - 1 {
		lines[i] = bytes.TrimRight(lines[i], "\r")
	}
	text = bytes.Join(lines, []byte("\n"))
	if crEndsLines {
		text = bytes.ReplaceAll(text, []byte("\r"), []byte("\n"))
	}
	return text
}

// quotesCR reports whether the first CR of a line stands within quotes.
func quotesCR(line []byte) bool {
	before, _, _ := bytes.Cut(line, []byte("\r"))
	return bytes.Count(before, []byte("'"))%2 == 1 || bytes.Count(before, []byte(`"`))%2 == 1
}
