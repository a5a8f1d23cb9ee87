package rule

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strings"
	"unicode/utf8"

	"go.yaml.in/yaml/v3"
	"golang.org/x/text/encoding/unicode"
)

// MaxFileSize is the size in bytes of the largest rule file or test file.
const MaxFileSize = 256 << 10

// Text is a file as UTF-8 with Unix line ends and no byte-order mark, however an
// editor saved it.
func Text(file []byte) (string, error) {
	if len(file) > MaxFileSize {
		return "", fmt.Errorf("the file is larger than %d KiB", MaxFileSize>>10)
	}
	if len(file) >= 2 && (file[0] >= 0xfe || file[0] == 0 || file[1] == 0) {
		order := unicode.LittleEndian
		if file[0] == 0 {
			order = unicode.BigEndian
		}
		var err error
		if file, err = unicode.UTF16(order, unicode.UseBOM).NewDecoder().Bytes(file); err != nil {
			return "", fmt.Errorf("read the file as UTF-16: %w", err)
		}
	}
	text := strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(string(bytes.TrimPrefix(file, []byte("\ufeff"))))
	for i, line := range strings.Split(text, "\n") {
		if !utf8.ValidString(line) || strings.ContainsRune(line, 0) {
			return "", fmt.Errorf("line %d is not UTF-8; save the file as UTF-8", i+1)
		}
	}
	return text, nil
}

// Unmarshal reads the one YAML document of text into v. It refuses unknown keys,
// and names the causes of errors that an editor does not show.
func Unmarshal(text string, v any) error {
	decoder := yaml.NewDecoder(strings.NewReader(text))
	decoder.KnownFields(true)
	if err := decoder.Decode(v); errors.Is(err, io.EOF) {
		return errors.New("the file is empty")
	} else if err != nil {
		return explain(text, err)
	}
	for {
		var rest any
		if err := decoder.Decode(&rest); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil || rest != nil {
			return errors.New(`the file has a second YAML document after "---"; merge the two`)
		}
	}
}

var (
	badDuration = regexp.MustCompile(`duration( string:)? ".*"$`)
	unknownKey  = regexp.MustCompile(`field (.*) not found in type \S+`)
	wrongType   = regexp.MustCompile(`cannot unmarshal !!\w+ (.*)into (\S+)`)
)

func explain(text string, err error) error {
	var mismatch *yaml.TypeError
	wellFormed := errors.As(err, &mismatch)
	_, duration, _ := strings.Cut(badDuration.FindString(err.Error()), `"`)
	duration = strings.TrimSuffix(duration, `"`)
	for i, line := range strings.Split(text, "\n") {
		switch rest := strings.TrimLeft(line, " "); {
		case strings.HasPrefix(rest, "\t") && !wellFormed:
			return fmt.Errorf("line %d is indented with a tab; YAML needs spaces", i+1)
		case strings.HasPrefix(rest, "\u00a0"), strings.HasPrefix(rest, "-\u00a0"), strings.Contains(rest, ":\u00a0"):
			return fmt.Errorf("line %d has a non-breaking space; YAML needs plain ones", i+1)
		case strings.HasPrefix(line, "```"):
			return fmt.Errorf("line %d is a Markdown code fence; remove it", i+1)
		case duration != "" && strings.HasSuffix(strings.TrimSpace(rest), ": "+duration):
			return fmt.Errorf("line %d: %w; write it like 90s, 5m, 2h or 1d", i+1, err)
		}
	}
	if !wellFormed {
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
