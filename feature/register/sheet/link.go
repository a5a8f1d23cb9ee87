package sheet

import "strings"

// Link names a row in a cell: "Example Telecom", or "Sample, Alex [r0123456789abcdef]" where the
// name alone would not find it.
type Link struct{ Name, ID string }

// JoinLinks writes links into one cell. A name with a semicolon needs its ID.
func JoinLinks(links []Link) string {
	words := make([]string, len(links))
	for i, l := range links {
		words[i] = strings.ReplaceAll(l.Name, ";", ",")
		if l.ID != "" {
			words[i] += " [" + l.ID + "]"
		}
	}
	return strings.Join(words, "; ")
}

// SplitLinks reads what JoinLinks has written.
func SplitLinks(text string) (links []Link) {
	for word := range strings.SplitSeq(text, ";") {
		l := Link{Name: strings.TrimSpace(word)}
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
