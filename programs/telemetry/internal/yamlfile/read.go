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

// Error is a mistake in one line.
type Error struct {
	Line   int
	Reason string
}

func (e *Error) Error() string { return fmt.Sprintf("line %d: %s", e.Line, e.Reason) }

// ErrEmpty is a file with nothing but comments.
var ErrEmpty = errors.New("the file is empty")

const maxErrors = 10

// Text returns a file as UTF-8 with Unix line ends and no byte order mark. limit is in bytes.
func Text(file []byte, limit int) (string, error) {
	if len(file) > limit {
		return "", fmt.Errorf("the file is larger than %d KiB", limit>>10)
	}
	text, err := textfile.Decode(file)
	if notText, ok := errors.AsType[*textfile.Error](err); ok {
		return "", &Error{notText.Line, "the file is not UTF-8 text; save it as UTF-8"}
	}
	lines := strings.Split(strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(string(text)), "\n")
	for i, line := range lines {
		if strings.Trim(line, " \t") == "" && strings.Contains(line, "\t") {
			lines[i] = "" // YAML would take it for indentation
		}
	}
	return strings.Join(lines, "\n"), nil
}

// Root is the top node of the one YAML document of text.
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
			return nil, cmp.Or(strayCharacter(text, true), explainSyntax(err))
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
		return Explain(text, explainValue(text, err))
	}
	return nil
}

// Explain replaces an error about what well-formed text says with its invisible
// cause, if there is one.
func Explain(text string, err error) error { return cmp.Or(strayCharacter(text, false), err) }

// strayCharacter finds what pasting leaves behind. In well-formed text a tab is part
// of a value.
func strayCharacter(text string, malformed bool) error {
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

var (
	syntaxError = regexp.MustCompile(`^yaml: line (\d+): (.*)`)
	badDuration = regexp.MustCompile(`duration( string:)? ".*"$`)
	unknownKey  = regexp.MustCompile(`field (.*) not found in type \S+`)
	wrongType   = regexp.MustCompile(`cannot unmarshal !!\w+ (.*)into (\S+)`)
)

func explainSyntax(err error) error {
	reason := strings.TrimPrefix(err.Error(), "yaml: ")
	if strings.Contains(reason, "unknown anchor") { // which it would quote
		return errors.New("a value starts with * but names no anchor; put it in quotes")
	}
	if m := syntaxError.FindStringSubmatch(err.Error()); m != nil {
		line, _ := strconv.Atoi(m[1])
		return &Error{line, "not valid YAML: " + m[2]}
	}
	return errors.New("not valid YAML: " + reason)
}

func explainValue(text string, err error) error {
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
