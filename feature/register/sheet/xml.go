package sheet

import (
	"bufio"
	"bytes"
	"errors"
	"html"
	"io"
	"strings"
)

// maxTokenBytes limits the size of a tag together with the text before it. It is ample, because a
// cell in Excel has at most 32,767 characters.
const maxTokenBytes = 1 << 20

// tag is the start or the end of an XML element. Its slices are valid only until the next tag is
// read.
type tag struct {
	// name is the element's name without its namespace prefix, so that the transitional and the
	// strict variant of OOXML are read alike.
	name  []byte
	isEnd bool

	// attributes is the rest of the tag after its name. textBefore is the raw text between the
	// previous tag and this one.
	attributes, textBefore []byte
}

// walkXML calls visit for each tag of an XML document. An empty element is visited as a start tag
// and an end tag. walkXML replaces encoding/xml, which would hold text of any length in memory. It
// does not expand entities that the document defines, and its only check is that all elements are
// closed.
func walkXML(r io.Reader, visit func(*tag) error) error {
	s := bufio.NewScanner(r)
	s.Buffer(make([]byte, 32<<10), maxTokenBytes)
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

		isEmptyElement := inner[len(inner)-1] == '/'
		t.isEnd = inner[0] == '/'
		if t.isEnd {
			inner = inner[1:]
			isEmptyElement = false
			depth--
		} else if !isEmptyElement {
			depth++
		}

		// Find the element's name, after any namespace prefix.
		nameStart := 0
		nameEnd := 0
		for ; nameEnd < len(inner) && inner[nameEnd] > ' ' && inner[nameEnd] != '/'; nameEnd++ {
			if inner[nameEnd] == ':' {
				nameStart = nameEnd + 1
			}
		}
		t.name = inner[nameStart:nameEnd]
		t.attributes = inner[nameEnd:]
		t.textBefore = token[:tagStart]
		sawTag = true

		err := visit(&t)
		if isEmptyElement && err == nil {
			t.isEnd = true
			t.textBefore = nil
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

	// Find the closing ">", which must be outside the quoted values of attributes.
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

// decodeText returns the text before the tag, with entities decoded and comments removed. For the
// end tag of an element without children, that text is the element's content. All line ends become
// line feeds (XML 1.0, section 2.11).
func (t *tag) decodeText() string {
	var b strings.Builder
	for rest := withLineFeeds(string(t.textBefore)); ; {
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

// rawAttribute returns the undecoded value of an attribute, or nil if the tag lacks the attribute.
// name must be given without a namespace prefix.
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
