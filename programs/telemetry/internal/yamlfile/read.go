package yamlfile

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"warren/internal/textfile"
)

// Error is a mistake in one line of a file. Lines count from 1.
type Error struct {
	Line   int
	Reason string
}

func (e *Error) Error() string { return fmt.Sprintf("line %d: %s", e.Line, e.Reason) }

// ErrEmpty is the error for a file that has nothing but comments.
var ErrEmpty = errors.New("the file is empty")

// maxErrors is how many mistakes one error message lists.
const maxErrors = 10

// Text returns a file's content as UTF-8 with Unix line ends and no byte order mark. It refuses a
// file that is larger than maxBytes.
func Text(file []byte, maxBytes int) (string, error) {
	if len(file) > maxBytes {
		return "", fmt.Errorf("the file is larger than %d KiB", maxBytes>>10)
	}

	text, err := textfile.Decode(file)
	if notText, ok := errors.AsType[*textfile.Error](err); ok {
		return "", &Error{notText.Line, "the file is not UTF-8 text; save it as UTF-8"}
	}

	lines := strings.Split(strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(string(text)), "\n")
	for i, line := range lines {
		if strings.Trim(line, " \t") == "" && strings.Contains(line, "\t") {
			lines[i] = "" // YAML would take the tab for indentation
		}
	}
	return strings.Join(lines, "\n"), nil
}

// Root parses text and returns the top node of its YAML document. It is an error if text has no
// document, or more than one.
func Root(text string) (root *yaml.Node, _ error) {
	for decoder := yaml.NewDecoder(strings.NewReader(text)); ; {
		var doc yaml.Node
		switch err := decoder.Decode(&doc); {
		case errors.Is(err, io.EOF):
			if root == nil {
				return nil, ErrEmpty
			}
			return root, nil
		case err != nil:
			return nil, cmp.Or(checkStrayCharacters(text, true), explainSyntaxError(err))
		// Skip an empty document.
		case len(doc.Content) == 0 || doc.Content[0].ShortTag() == "!!null":
		case root != nil:
			return nil, &Error{doc.Line, `a second YAML document starts here; remove the "---" and merge the two`}
		default:
			root = doc.Content[0]
		}
	}
}

// Unmarshal reads the one YAML document of text into v, and refuses unknown keys.
// Its errors may quote values.
func Unmarshal(text string, v any) error {
	if _, err := Root(text); err != nil {
		return err
	}
	decoder := yaml.NewDecoder(strings.NewReader(text))
	decoder.KnownFields(true)
	if err := decoder.Decode(v); err != nil {
		return Explain(text, explainValueError(text, err))
	}
	return nil
}

// Explain takes an error about the content of text, which is well-formed YAML. If text has a stray
// character that is the likely cause, Explain returns an error about that character, and otherwise
// err.
func Explain(text string, err error) error { return cmp.Or(checkStrayCharacters(text, false), err) }

// checkStrayCharacters returns an error for the first line with a leftover from pasting: a tab as
// indentation, a non-breaking space or a Markdown code fence. Tabs count only if the text is
// malformed YAML, because in well-formed YAML a tab is part of a value.
func checkStrayCharacters(text string, malformed bool) error {
	for i, line := range strings.Split(text, "\n") {
		switch rest := strings.TrimLeft(line, " "); {
		case strings.HasPrefix(rest, "#"):
		case strings.HasPrefix(rest, "\t") && malformed:
			return &Error{i + 1, "this line is indented with a tab; YAML needs spaces"}
		case strings.HasPrefix(rest, "\u00a0"), strings.HasPrefix(rest, "-\u00a0"), strings.Contains(rest, ":\u00a0"):
			return &Error{i + 1, "this line has a non-breaking space; replace it with an ordinary one"}
		case strings.HasPrefix(line, "```"):
			return &Error{i + 1, "this line is a Markdown code fence; remove it"}
		}
	}
	return nil
}

// These patterns match the errors that come from decoding YAML.
var (
	syntaxError = regexp.MustCompile(`^yaml: line (\d+): (.*)`)
	badDuration = regexp.MustCompile(`duration( string:)? ".*"$`)
	unknownKey  = regexp.MustCompile(`field (.*) not found in type \S+`)
	wrongType   = regexp.MustCompile(`cannot unmarshal !!\w+ (.*)into (\S+)`)
)

// explainSyntaxError rewords a syntax error of the YAML library for people.
func explainSyntaxError(err error) error {
	reason := strings.TrimPrefix(err.Error(), "yaml: ")
	if strings.Contains(reason, "unknown anchor") { // the library's message would quote the value
		return errors.New("a value starts with * but names no anchor; put it in quotes")
	}
	if m := syntaxError.FindStringSubmatch(err.Error()); m != nil {
		line, _ := strconv.Atoi(m[1])
		return &Error{line, "not valid YAML: " + m[2]}
	}
	return errors.New("not valid YAML: " + reason)
}

// explainValueError rewords an error from decoding the values in text for people: a bad duration,
// an unknown key or a wrong type.
func explainValueError(text string, err error) error {
	// The error for a bad duration has no line number, so search the text for the value.
	_, duration, _ := strings.Cut(badDuration.FindString(err.Error()), `"`)
	duration = strings.TrimSuffix(duration, `"`)
	for i, line := range strings.Split(text, "\n") {
		if duration != "" && strings.HasSuffix(strings.TrimSpace(line), ": "+duration) {
			return &Error{i + 1, err.Error() + "; write it like 90s, 5m, 2h or 1d"}
		}
	}

	mismatch, ok := errors.AsType[*yaml.TypeError](err)
	if !ok {
		return errors.New(strings.TrimPrefix(err.Error(), "yaml: "))
	}

	message := strings.Join(mismatch.Errors[:min(len(mismatch.Errors), maxErrors)], "\n")
	message = unknownKey.ReplaceAllString(message, `unknown key "$1"`)
	return errors.New(wrongType.ReplaceAllStringFunc(message, func(s string) string {
		switch wanted := wrongType.FindStringSubmatch(s)[2]; {
		case strings.HasPrefix(wanted, "[]"):
			return `expected a list whose items start with "- "`
		case wanted == "string":
			return "expected text; put it in quotes"
		case wanted == "int", wanted == "float64":
			return "expected a number"
		case wanted == "bool":
			return "expected true or false"
		}
		return `expected "key: value"`
	}))
}
