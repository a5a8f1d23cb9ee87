package policy

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strings"
	"unicode/utf8"

	"github.com/tailscale/hujson"
)

// Parse reads a policy text. The error is of type Errors. Groups and declared tags must be defined
// in the text itself. Names of technicians and devices are not checked here, since they come from a
// Directory.
func Parse(text []byte) (*Policy, error) {
	r := &reader{places: newPlaceFinder(string(text[:min(len(text), MaxText)]))}
	root, ok := r.parseSyntax(text)
	if ok {
		r.readPolicy(root)
		r.checkReferences()
	}

	if err := r.errs.sortAndLimit(); err != nil {
		return nil, err
	}
	return &r.out, nil
}

// reader walks the syntax tree, builds the Policy in out, and collects mistakes.
type reader struct {
	places *placeFinder
	out    Policy
	errs   Errors
}

func (r *reader) fail(at Place, format string, args ...any) {
	// Collect more than MaxErrors, because an error that is found late may be early in the text.
	if len(r.errs) < 8*MaxErrors {
		r.errs = append(r.errs, at.errorf(format, args...))
	}
}

func (r *reader) placeOf(v *hujson.Value) Place { return r.places.placeAt(v.StartOffset) }

// commentPastCR matches a line comment that takes in the next line, because only LF ends it.
var commentPastCR = regexp.MustCompile(`//[^\n]*\r[^\r\n]`)

func (r *reader) parseSyntax(text []byte) (*hujson.Value, bool) {
	if len(text) > MaxText {
		r.fail(Place{1, 1}, "the policy has %d bytes; at most %d are read", len(text), MaxText)
		return nil, false
	}
	if i := invalidUTF8(text); i >= 0 {
		r.fail(r.places.placeAt(i), "not UTF-8 text; save the file with the encoding UTF-8")
		return nil, false
	}
	if i := findTooDeep(text); i >= 0 {
		r.fail(r.places.placeAt(i), "nested deeper than %d", maxDepth)
		return nil, false
	}
	if len(bytes.TrimSpace(text)) == 0 {
		r.fail(Place{1, 1}, "the policy is empty")
		return nil, false
	}

	v, err := hujson.Parse(text)
	if err != nil {
		if at := commentPastCR.FindIndex(text); at != nil && errors.Is(err, io.ErrUnexpectedEOF) {
			r.fail(r.places.placeAt(at[0]), "a CR alone does not end this comment; save the file with LF or CRLF line ends")
			return nil, false
		}
		r.fail(r.syntaxPlace(err), "%s", syntaxMessage(err))
		return nil, false
	}
	return &v, true
}

// syntaxPlace extracts the place from hujson's error message, the only source of it, and converts
// the column from bytes to characters.
func (r *reader) syntaxPlace(err error) Place {
	var line, column int
	if _, e := fmt.Sscanf(err.Error(), "hujson: line %d, column %d:", &line, &column); e != nil ||
		line < 1 || line > len(r.places.lines) {
		return Place{1, 1}
	}
	return r.places.placeAt(r.places.lines[line-1] + column - 1)
}

// syntaxMessage rewords an error of hujson for people.
func syntaxMessage(err error) string {
	if inner := errors.Unwrap(err); inner != nil {
		err = inner
	}
	if errors.Is(err, io.ErrUnexpectedEOF) {
		return unexpectedEndMessage(err.Error())
	}

	control := func(c rune) bool { return c < ' ' }
	literal, ok := strings.CutPrefix(err.Error(), "invalid literal: ")
	isString := ok && strings.HasPrefix(literal, `"`)
	if isString && strings.Contains(literal, `\`) && !strings.ContainsFunc(literal, control) {
		return backslashHint(literal)
	}
	if rest, ok := strings.CutPrefix(err.Error(), "invalid character '"); ok {
		if hint := typographyHint(rest); hint != "" {
			return hint
		}
	}

	return truncateText(strings.Map(func(c rune) rune {
		if control(c) {
			return ' '
		}
		return c
	}, err.Error()), 100)
}

// unexpectedEndMessage names the construct that is still open at the end of the text. The library's
// own message sounds like a lost connection.
func unexpectedEndMessage(message string) string {
	switch {
	case strings.HasPrefix(message, "parsing string"):
		return `the text ends within a string: a closing " is missing`
	case strings.HasPrefix(message, "parsing comment"):
		return "the text ends within a comment: a closing */ or a last line end is missing"
	}
	return "the text ends too early: a closing } or ] is missing"
}

// invalidUTF8 returns the offset of the first invalid byte, or -1.
func invalidUTF8(text []byte) int {
	for i := 0; i < len(text); {
		c, n := utf8.DecodeRune(text[i:])
		if c == utf8.RuneError && n == 1 {
			return i
		}
		i += n
	}
	return -1
}

// findTooDeep returns the offset of the first bracket nested deeper than maxDepth, or -1. The
// syntax parser is recursive, so this must be known before it runs.
func findTooDeep(text []byte) int {
	depth := 0
	for i := 0; i < len(text); i++ {
		switch text[i] {
		case '{', '[':
			depth++
			if depth > maxDepth {
				return i
			}
		case '}', ']':
			depth--
		case '"':
			for i++; i < len(text) && text[i] != '"'; i++ {
				if text[i] == '\\' {
					i++
				}
			}
		case '/':
			i = skipComment(text, i)
		}
	}
	return -1
}

// skipComment returns the index of the last byte of the comment at i, or i if no comment starts
// there.
func skipComment(text []byte, i int) int {
	end := ""
	switch {
	case bytes.HasPrefix(text[i:], []byte("//")):
		end = "\n"
	case bytes.HasPrefix(text[i:], []byte("/*")):
		end = "*/"
	default:
		return i
	}

	n := bytes.Index(text[i+2:], []byte(end))
	if n < 0 {
		return len(text)
	}
	return i + 2 + n + len(end) - 1
}

// field is a key of an object, with the function that reads its value.
type field struct {
	key  string
	read func(*hujson.Value)
}

// readObject calls the fields' readers for the members of v. what names v in
// messages, as in "a grant".
func (r *reader) readObject(v *hujson.Value, what string, fields ...field) bool {
	keys := joinWithCommas(fields, func(f field) string { return f.key })
	return r.readMembers(v, what, func(at Place, key string, value *hujson.Value) {
		for _, f := range fields {
			if f.key == key {
				f.read(value)
				return
			}
		}
		r.fail(at, "unknown key %s; %s has %s", quote(key), what, keys)
	})
}

// readMembers calls each for the members of v, and reports whether v is an object. A duplicate key
// is a mistake.
func (r *reader) readMembers(v *hujson.Value, what string, each func(at Place, key string, value *hujson.Value)) bool {
	obj, ok := v.Value.(*hujson.Object)
	if !ok {
		r.fail(r.placeOf(v), "%s must be an object {...}, not %s", what, describeJSONType(v))
		return false
	}

	seen := make(map[string]bool, len(obj.Members))
	for i := range obj.Members {
		m := &obj.Members[i]
		name, _ := m.Name.Value.(hujson.Literal)
		key := name.String()
		at := r.placeOf(&m.Name)
		if seen[key] {
			r.fail(at, "key %s stands here a second time", quote(key))
			continue
		}
		seen[key] = true
		each(at, key, &m.Value)
	}
	return true
}

// Values for the allowEmpty parameter of readList.
const (
	mayBeEmpty     = true
	mustNotBeEmpty = false
)

// readList calls each for the elements of v. An empty list is a mistake unless allowEmpty is set.
func (r *reader) readList(v *hujson.Value, what string, allowEmpty bool, each func(*hujson.Value)) {
	arr, ok := v.Value.(*hujson.Array)
	if !ok {
		r.fail(r.placeOf(v), "%s must be a list [...], not %s", what, describeJSONType(v))
		return
	}
	if len(arr.Elements) == 0 && !allowEmpty {
		r.fail(r.placeOf(v), "%s is empty; leave it out or name something", what)
	}

	for i := range arr.Elements {
		each(&arr.Elements[i])
	}
}

func (r *reader) readString(v *hujson.Value, what string) (string, bool) {
	lit, ok := v.Value.(hujson.Literal)
	if !ok || lit.Kind() != '"' {
		r.fail(r.placeOf(v), "%s must be a text in quotes, not %s", what, describeJSONType(v))
		return "", false
	}
	return lit.String(), true
}

func (r *reader) readBool(v *hujson.Value, what string) bool {
	lit, ok := v.Value.(hujson.Literal)
	isBool := ok && (lit.Kind() == 't' || lit.Kind() == 'f')
	if !isBool {
		r.fail(r.placeOf(v), "%s must be true or false, not %s", what, describeJSONType(v))
		return false
	}
	return lit.Bool()
}

func describeJSONType(v *hujson.Value) string {
	switch v.Value.Kind() {
	case '{':
		return "an object"
	case '[':
		return "a list"
	case '"':
		return "a text"
	case '0':
		return "a number"
	case 't', 'f':
		return "true or false"
	}
	return "null"
}
