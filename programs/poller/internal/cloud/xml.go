package cloud

import (
	"bytes"
	"encoding/xml"
	"strconv"
	"strings"
	"unicode/utf8"

	"warren/internal/nesting"
)

// maxElements bounds the number of elements in an XML document.
const maxElements = 500_000

// Element is an element of an XML document, without its namespace. Its methods take paths, which
// are names separated by slashes. A nil Element is empty, so a missing element gives an empty value
// and no error.
type Element struct {
	Name string
	// Type is the attribute "type", of any namespace.
	Type     string
	Children []*Element
	text     string
}

// ParseXML returns the root of a document, or nil if the document is malformed or over the limits.
// It replaces control characters and invalid UTF-8, which vSphere passes on from users and guests.
func ParseXML(document []byte) *Element {
	document = bytes.Map(func(r rune) rune {
		isControl := r < ' ' && r != '\t' && r != '\n' && r != '\r'
		if isControl || r == 0xfffe || r == 0xffff {
			return utf8.RuneError
		}
		return r
	}, document)

	var stack []*Element
	var text []byte
	decoder := nesting.XML(document, maxElements)
	for {
		token, err := decoder.Token()
		if err != nil {
			return nil
		}
		switch t := token.(type) {
		case xml.StartElement:
			e := &Element{Name: t.Name.Local}
			for _, a := range t.Attr {
				// An attribute "type" without a namespace takes precedence over one with a
				// namespace.
				if a.Name.Local == "type" && (e.Type == "" || a.Name.Space == "") {
					e.Type = a.Value
				}
			}
			if len(stack) > 0 {
				parent := stack[len(stack)-1]
				parent.Children = append(parent.Children, e)
			}
			stack = append(stack, e)
			text = text[:0]
		case xml.CharData:
			text = append(text, t...)
		case xml.EndElement:
			e := stack[len(stack)-1]
			if e.Children == nil {
				e.text = string(bytes.TrimSpace(text))
			}
			stack = stack[:len(stack)-1]
			if len(stack) == 0 {
				return e
			}
		}
	}
}

// All returns the elements at a path. The empty path selects e itself.
func (e *Element) All(path string) (found []*Element) {
	if e == nil {
		return nil
	}
	if path == "" {
		return []*Element{e}
	}

	name, rest, _ := strings.Cut(path, "/")
	for _, child := range e.Children {
		if child.Name == name {
			found = append(found, child.All(rest)...)
		}
	}
	return found
}

// First returns the first element at a path, or nil.
func (e *Element) First(path string) *Element {
	if all := e.All(path); len(all) > 0 {
		return all[0]
	}
	return nil
}

// Text returns the text of the first element at a path, or "".
func (e *Element) Text(path string) string {
	if element := e.First(path); element != nil {
		return element.text
	}
	return ""
}

// Texts returns the texts of all elements at a path.
func (e *Element) Texts(path string) (texts []string) {
	for _, element := range e.All(path) {
		texts = append(texts, element.text)
	}
	return texts
}

// Int returns the number at a path, or 0.
func (e *Element) Int(path string) int {
	n, err := strconv.ParseInt(e.Text(path), 10, 32)
	if err != nil {
		return 0
	}
	return int(n)
}
