package sheet

import (
	"bufio"
	"bytes"
	"errors"
	"html"
	"io"
	"strings"
)

// maxToken bounds the bytes of a tag together with the text before it. A cell of Excel has at most
// 32,767 characters.
const maxToken = 1 << 20

// tag is the start or the end of an XML element. Its slices are valid only until the next tag is
// read.
type tag struct {
	// name has no namespace prefix, so transitional and strict OOXML read alike.
	name []byte
	end  bool

	// attributes is the rest of the tag after its name, and before is the text since the previous
	// tag.
	attributes, before []byte
}

// walkXML calls visit for each tag of an XML document; an empty element is visited as a start and
// an end. It takes the place of encoding/xml, which would hold text of any length in memory. It
// expands no entities that the document defines, and checks only that all elements are closed.
func walkXML(r io.Reader, visit func(*tag) error) error {
	s := bufio.NewScanner(r)
	s.Buffer(make([]byte, 32<<10), maxToken)
	var tagStart int
	s.Split(func(data []byte, _ bool) (n int, token []byte, _ error) {
		if tagStart, n = nextTag(data); n == 0 {
			return 0, nil, nil
		}
		return n, data[:n], nil
	})
	var t tag
	depth := 0
	sawTag := false
	for s.Scan() {
		token := s.Bytes()
		inner := token[tagStart+1 : len(token)-1]
		if len(inner) == 0 || inner[0] == '?' || inner[0] == '!' {
			continue
		}
		empty := inner[len(inner)-1] == '/'
		t.end = inner[0] == '/'
		if t.end {
			inner = inner[1:]
			empty = false
			depth--
		} else if !empty {
			depth++
		}
		nameStart := 0
		nameEnd := 0
		for ; nameEnd < len(inner) && inner[nameEnd] > ' ' && inner[nameEnd] != '/'; nameEnd++ {
			if inner[nameEnd] == ':' {
				nameStart = nameEnd + 1
			}
		}
		t.name = inner[nameStart:nameEnd]
		t.attributes = inner[nameEnd:]
		t.before = token[:tagStart]
		sawTag = true
		err := visit(&t)
		if empty && err == nil {
			t.end = true
			t.before = nil
			err = visit(&t)
		}
		if err != nil {
			return err
		}
	}
	if s.Err() == nil && (depth != 0 || !sawTag) {
		return errors.New("its XML is incomplete")
	}
	return s.Err()
}

// nextTag returns the offsets at which the first complete tag in data starts and ends, or zeros if
// there is none. Comments and CDATA count as text.
func nextTag(data []byte) (start, end int) {
	for {
		i := bytes.IndexByte(data[start:], '<')
		if i < 0 || start+i+1 == len(data) {
			return 0, 0
		}
		start += i
		if data[start+1] != '!' {
			break
		}
		closing := "-->"
		if bytes.HasPrefix(data[start:], []byte("<![CDATA[")) {
			closing = "]]>"
		} else if !bytes.HasPrefix(data[start:], []byte("<!--")) {
			break
		}
		if i = bytes.Index(data[start:], []byte(closing)); i < 0 {
			return 0, 0
		}
		start += i
	}
	var quote byte
	for i, c := range data[start:] {
		switch {
		case c == quote:
			quote = 0
		case quote != 0:
		case c == '"' || c == '\'':
			quote = c
		case c == '>':
			return start, start + i + 1
		}
	}
	return 0, 0
}

// text returns the decoded text before the tag. For the end of an element without children, that is
// the element's content. Its line ends are line feeds (XML 1.0, section 2.11).
func (t *tag) text() string {
	var b strings.Builder
	for rest := withLineFeeds(string(t.before)); ; {
		plain, markup, found := strings.Cut(rest, "<")
		if !found && b.Len() == 0 {
			return html.UnescapeString(plain)
		}
		b.WriteString(html.UnescapeString(plain))
		if !found {
			return b.String()
		}
		if data, ok := strings.CutPrefix(markup, "![CDATA["); ok {
			data, rest, _ = strings.Cut(data, "]]>")
			b.WriteString(data)
		} else {
			_, rest, _ = strings.Cut(markup, "-->")
		}
	}
}

// rawAttribute returns the value of an attribute as it is written, or nil. name has no namespace
// prefix.
func (t *tag) rawAttribute(name string) []byte {
	for rest := t.attributes; ; {
		equals := bytes.IndexByte(rest, '=')
		if equals < 0 {
			return nil
		}
		key := bytes.TrimSpace(rest[:equals])
		after := bytes.TrimSpace(rest[equals+1:])
		if len(after) == 0 {
			return nil
		}
		text, more, _ := bytes.Cut(after[1:], after[:1])
		if string(key[bytes.IndexByte(key, ':')+1:]) == name {
			return text
		}
		rest = more
	}
}

func (t *tag) attribute(name string) string { return html.UnescapeString(string(t.rawAttribute(name))) }

func (t *tag) boolAttribute(name string) bool {
	text := t.rawAttribute(name)
	return string(text) == "1" || string(text) == "true"
}

// parseDigits returns the value of one to nine digits, or -1 for any other text.
func parseDigits(text []byte) (n int) {
	for _, c := range text {
		if c < '0' || c > '9' {
			return -1
		}
		n = n*10 + int(c-'0')
	}
	if len(text) == 0 || len(text) > 9 {
		return -1
	}
	return n
}
