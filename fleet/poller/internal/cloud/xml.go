package cloud

import (
	"bytes"
	"encoding/xml"
	"strconv"
	"strings"
	"unicode/utf8"
)

// A document has at most maxDepth levels and maxElements elements.
const maxDepth, maxElements = 32, 500_000

// Element is one of an XML document, without its namespace. A nil Element is empty, so a
// path that is missing loses only itself. A path is names separated by slashes.
type Element struct {
	Name string
	// Type is the attribute "type", of any namespace.
	Type     string
	Children []*Element
	text     string
}

// ParseXML gives the root of a document, or nil where that is malformed or over the limits.
// It replaces control characters and invalid UTF-8, which vSphere passes on from people and guests.
func ParseXML(document []byte) *Element {
	document = bytes.Map(func(r rune) rune {
		if r < ' ' && r != '\t' && r != '\n' && r != '\r' || r == 0xfffe || r == 0xffff {
			return utf8.RuneError
		}
		return r
	}, document)
	var open []*Element
	var text []byte
	for d, count := xml.NewDecoder(bytes.NewReader(document)), 0; ; {
		token, err := d.Token()
		if err != nil {
			return nil
		}
		switch t := token.(type) {
		case xml.StartElement:
			if count++; count > maxElements || len(open) == maxDepth {
				return nil
			}
			e := &Element{Name: t.Name.Local}
			for _, a := range t.Attr {
				if a.Name.Local == "type" && (e.Type == "" || a.Name.Space == "") {
					e.Type = a.Value
				}
			}
			if len(open) > 0 {
				parent := open[len(open)-1]
				parent.Children = append(parent.Children, e)
			}
			open = append(open, e)
			text = text[:0]
		case xml.CharData:
			text = append(text, t...)
		case xml.EndElement:
			e := open[len(open)-1]
			if e.Children == nil {
				e.text = string(bytes.TrimSpace(text))
			}
			if open = open[:len(open)-1]; len(open) == 0 {
				return e
			}
		}
	}
}

// All gives the elements at a path. The empty path is that of e itself.
func (e *Element) All(path string) (out []*Element) {
	if e == nil {
		return nil
	}
	if path == "" {
		return []*Element{e}
	}
	name, rest, _ := strings.Cut(path, "/")
	for _, child := range e.Children {
		if child.Name == name {
			out = append(out, child.All(rest)...)
		}
	}
	return out
}

// One is the first element at a path, or nil.
func (e *Element) One(path string) *Element {
	if all := e.All(path); len(all) > 0 {
		return all[0]
	}
	return nil
}

// Text is that of the first element at a path.
func (e *Element) Text(path string) string {
	if one := e.One(path); one != nil {
		return one.text
	}
	return ""
}

// Texts are those of all elements at a path.
func (e *Element) Texts(path string) (out []string) {
	for _, one := range e.All(path) {
		out = append(out, one.text)
	}
	return out
}

// Int is the number at a path, or 0.
func (e *Element) Int(path string) int {
	n, err := strconv.ParseInt(e.Text(path), 10, 32)
	if err != nil {
		return 0
	}
	return int(n)
}
