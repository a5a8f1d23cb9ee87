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
	firstLine, rest, hasLF := bytes.Cut(text, []byte("\n"))
	trimmedLine := bytes.TrimRight(firstLine, "\r")

	// Decide from the first line whether a lone CR ends lines. A CR within a command may be meant
	// as a character. It is taken for a line end if the text has no LF at all, if the first line is
	// a comment, or if nothing follows the first LF and the CR is not within quotes.
	loneCREndsLines := !hasLF || bytes.Contains(trimmedLine, []byte("\r")) && (len(rest) == 0 && !quotesCR(trimmedLine) || bytes.HasPrefix(trimmedLine, []byte("#")))
	// The first line ends in LF alone, so the text stays as it is.
	if !loneCREndsLines && len(trimmedLine) == len(firstLine) {
		return text
	}

	// Turn each CRLF into LF, and then each lone CR if those end lines.
	lines := bytes.Split(text, []byte("\n"))
	for i := range len(lines) - 1 {
		lines[i] = bytes.TrimRight(lines[i], "\r")
	}
	text = bytes.Join(lines, []byte("\n"))
	if loneCREndsLines {
		text = bytes.ReplaceAll(text, []byte("\r"), []byte("\n"))
	}
	return text
}

// quotesCR reports whether the first CR of a line stands within quotes.
func quotesCR(line []byte) bool {
	before, _, _ := bytes.Cut(line, []byte("\r"))
	return bytes.Count(before, []byte("'"))%2 == 1 || bytes.Count(before, []byte(`"`))%2 == 1
}
