package nesting

import (
	"bytes"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
)

const (
	// MaxDepth is how deep objects, lists and elements may be nested.
	MaxDepth = 32
	// maxAttributes bounds the attributes of one element.
	maxAttributes = 100
	// maxEqualSigns limits the equal signs in a tag and the text behind it. Counting them is the
	// only way to limit a tag's attributes before they are decoded.
	maxEqualSigns = 100_000
)

var (
	// ErrTooDeep is the error for a document that is nested beyond MaxDepth.
	ErrTooDeep = fmt.Errorf("it is nested deeper than %d levels", MaxDepth)
	// ErrTooWide is the error for a document that has too many parts.
	ErrTooWide = errors.New("it has too many parts")
)

// CheckJSON refuses JSON that is nested too deeply or has more than maxValues values. It leaves the
// syntax to the decoder.
func CheckJSON(text []byte, maxValues int) error {
	// The values are estimated by counting the opening brackets and the commas outside strings.
	depth, values := 0, 0
	inString := false
	for i := 0; i < len(text); i++ {
		switch c := text[i]; {
		case inString && c == '\\':
			i++
		case c == '"':
			inString = !inString
		case inString:
		case c == '{' || c == '[':
			depth++
			values++
			if depth > MaxDepth {
				return ErrTooDeep
			}
		case c == '}' || c == ']':
			depth--
		case c == ',':
			values++
		}
	}

	if values > maxValues {
		return fmt.Errorf("%w: over %d values", ErrTooWide, maxValues)
	}
	return nil
}

// XML returns a decoder for text that fails if elements are nested too deeply, or after maxElements
// elements. It reads text as UTF-8, whichever encoding the document declares.
func XML(text []byte, maxElements int) *xml.Decoder {
	decoder := xml.NewDecoder(bytes.NewReader(text))
	decoder.CharsetReader = func(_ string, r io.Reader) (io.Reader, error) { return r, nil }
	return xml.NewTokenDecoder(&boundedTokens{decoder: decoder, text: text, maxElements: maxElements})
}

// boundedTokens is an xml.TokenReader that enforces the limits on the tokens that it passes on.
type boundedTokens struct {
	decoder         *xml.Decoder
	text            []byte
	maxElements     int
	depth, elements int
}

var errTooManyAttributes = fmt.Errorf("%w: over %d attributes in one element", ErrTooWide, maxAttributes)

func (b *boundedTokens) Token() (xml.Token, error) {
	// If the next token is a tag, count its equal signs before the decoder allocates its
	// attributes.
	if rest, isTag := bytes.CutPrefix(b.text[b.decoder.InputOffset():], []byte("<")); isTag {
		untilNextTag, _, _ := bytes.Cut(rest, []byte("<")) // no attribute may hold a "<"
		if bytes.Count(untilNextTag, []byte("=")) > maxEqualSigns {
			return nil, errTooManyAttributes
		}
	}

	token, err := b.decoder.Token()
	switch token := token.(type) {
	case xml.EndElement:
		b.depth--
	case xml.StartElement:
		b.depth++
		b.elements++
		switch {
		case b.depth > MaxDepth:
			return nil, ErrTooDeep
		case b.elements > b.maxElements:
			return nil, fmt.Errorf("%w: over %d elements", ErrTooWide, b.maxElements)
		case len(token.Attr) > maxAttributes:
			return nil, errTooManyAttributes
		}
	}
	return token, err
}
