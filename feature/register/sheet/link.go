package sheet

import "strings"

// Link is a reference to a row of the register, as it is written in a cell. It is usually just the
// row's name, as in "Example Telecom". If the name alone would not find the row, the ID follows, as
// in "Sample, Alex [r0123456789abcdef]".
type Link struct{ Name, ID string }

// JoinLinks formats links as the text of one cell, separated by semicolons. A semicolon within a
// name becomes a comma, so such a link must have its ID.
func JoinLinks(links []Link) string {
	entries := make([]string, len(links))
	for i, l := range links {
		entries[i] = strings.ReplaceAll(l.Name, ";", ",")
		if l.ID != "" {
			entries[i] += " [" + l.ID + "]"
		}
	}
	return strings.Join(entries, "; ")
}

// SplitLinks parses the text of a cell in the format of JoinLinks.
func SplitLinks(text string) (links []Link) {
	for entry := range strings.SplitSeq(text, ";") {
		l := Link{Name: strings.TrimSpace(entry)}
		i := len(l.Name) - len("[r0123456789abcdef]")
		endsWithID := i >= 0 && l.Name[i:i+2] == "[r" && strings.TrimLeft(l.Name[i+2:], "0123456789abcdef") == "]"
		if endsWithID {
			l = Link{strings.TrimSpace(l.Name[:i]), l.Name[i+1 : len(l.Name)-1]}
		}
		if l != (Link{}) {
			links = append(links, l)
		}
	}
	return links
}
