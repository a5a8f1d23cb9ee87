package sheet

import (
	"bufio"
	"bytes"
	"errors"
	"html"
	"io"
	"strings"
)

// maxToken bounds a tag with the text before it. A cell of Excel has at most 32,767 characters.
const maxToken = 1 << 20

// tag is a start or an end of an XML element. Its slices last until the next tag.
type tag struct {
	// name has no namespace prefix, so transitional and strict OOXML read alike.
	name []byte
	end  bool

	attributes, before []byte
}

// walk visits the tags of an XML document; an empty element is a start and an end. It takes the
// place of encoding/xml, which is several times slower, and holds text of any length in memory.
// It expands no entities of the document's own, and checks only that all elements are closed.
func walk(r io.Reader, visit func(*tag) error) error {
	s := bufio.NewScanner(r)
	s.Buffer(make([]byte, 32<<10), maxToken)
	var opens int
	s.Split(func(data []byte, _ bool) (n int, token []byte, _ error) {
		if opens, n = nextTag(data); n == 0 {
			return 0, nil, nil
		}
		return n, data[:n], nil
	})
	var t tag
	depth, seen := 0, false
	for s.Scan() {
		token := s.Bytes()
		inner := token[opens+1 : len(token)-1]
		if len(inner) == 0 || inner[0] == '?' || inner[0] == '!' {
			continue
		}
		empty := inner[len(inner)-1] == '/'
		if t.end = inner[0] == '/'; t.end {
			inner, empty = inner[1:], false
			depth--
		} else if !empty {
			depth++
		}
		from, to := 0, 0
		for ; to < len(inner) && inner[to] > ' ' && inner[to] != '/'; to++ {
			if inner[to] == ':' {
				from = to + 1
			}
		}
		t.name = inner[from:to]
		t.attributes = inner[to:]
		t.before = token[:opens]
		seen = true
		err := visit(&t)
		if empty && err == nil {
			t.end, t.before = true, nil
			err = visit(&t)
		}
		if err != nil {
			return err
		}
	}
	if s.Err() == nil && (depth != 0 || !seen) {
		return errors.New("its XML is incomplete")
	}
	return s.Err()
}

// nextTag gives where the first tag starts and ends, or zeros. Comments and CDATA count as text.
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

// text is that which precedes the tag: at the end of an element without children, its content.
// Its line ends are line feeds (XML 1.0, section 2.11).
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

// raw is the value of an attribute as it is written, by its name without a prefix.
func (t *tag) raw(name string) []byte {
	for rest := t.attributes; ; {
		equals := bytes.IndexByte(rest, '=')
		if equals < 0 {
			return nil
		}
		key, after := bytes.TrimSpace(rest[:equals]), bytes.TrimSpace(rest[equals+1:])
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

func (t *tag) attribute(name string) string { return html.UnescapeString(string(t.raw(name))) }

func (t *tag) flag(name string) bool {
	text := t.raw(name)
	return string(text) == "1" || string(text) == "true"
}

// natural is the value of up to nine digits, or -1.
func natural(text []byte) (n int) {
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
