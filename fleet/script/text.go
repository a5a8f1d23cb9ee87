package script

import (
	"errors"
	"fmt"
	"path"
	"strings"
	"unicode/utf8"

	"warren/fleet/job"
	"warren/internal/textfile"
	"warren/mesh/identity"
)

const (
	// MaxText is the largest size of a script's text, in bytes. It leaves room in a job for the
	// parameters.
	MaxText = job.MaxWork - 16<<10
	// MaxFile is the largest size of a script's file, which may be UTF-16 with CRLF line ends.
	MaxFile = 4 * MaxText

	maxExtension = 12
)

// ErrTooLarge is the error for a script that is larger than MaxText.
var ErrTooLarge = fmt.Errorf("a script of the library may have at most %d KiB", MaxText>>10)

// Decode converts the content of a script's file to UTF-8 with LF line ends, and checks the text.
func Decode(file []byte) (string, error) {
	if len(file) > MaxFile {
		return "", ErrTooLarge
	}
	text, err := textfile.Decode(file)
	if err != nil {
		return "", err
	}
	return normaliseText(text)
}

// normaliseText returns a script's text as machines read it, with LF line ends throughout, and
// checks it.
func normaliseText(script []byte) (string, error) {
	lines := strings.Split(string(job.ScriptText(script)), "\n")
	for i, line := range lines {
		lines[i] = strings.TrimRight(line, "\r")
	}
	text := strings.Join(lines, "\n")
	return text, checkText(text)
}

func checkText(text string) error {
	switch {
	case strings.TrimSpace(text) == "":
		return errors.New("the script is empty")
	case len(text) > MaxText:
		return ErrTooLarge
	case !utf8.ValidString(text):
		return errors.New("the script is not UTF-8 text")
	}

	for i, line := range strings.Split(text, "\n") {
		if at := strings.IndexFunc(line, canHideCode); at >= 0 {
			r, _ := utf8.DecodeRuneInString(line[at:])
			return fmt.Errorf("line %d has the control character %U, which can hide code from its readers: write it as an escape", i+1, r)
		}
	}
	return nil
}

// canHideCode reports whether r is a character that moves a terminal's cursor or reorders text.
func canHideCode(r rune) bool {
	isASCIIControl := r < ' ' && r != '\t' && r != '\f'
	isOtherControl := r >= 0x7f && r <= 0x9f
	isBidiOverride := r >= 0x202a && r <= 0x202e
	isBidiIsolate := r >= 0x2066 && r <= 0x2069
	return isASCIIControl || isOtherControl || isBidiOverride || isBidiIsolate
}

// Extension returns a file name's extension in lower case, with its dot. It returns "" unless the
// extension is a few letters and digits and begins with a letter.
func Extension(file string) string {
	ext := strings.ToLower(path.Ext(file))
	// An extension that is the whole name, as in ".profile", does not count.
	hasBadLength := len(ext) < 2 || len(ext) > maxExtension || len(ext) == len(file)
	if hasBadLength || ext[1] <= '9' || strings.ContainsFunc(ext[1:], notAlphanumeric) {
		return ""
	}
	return ext
}

func notAlphanumeric(r rune) bool { return (r < 'a' || r > 'z') && (r < '0' || r > '9') }

// NameOf derives a script's name from its file's name: "Clear_Cache.sh" gives "clear-cache". It
// returns "" if no valid name results, as for a file name with letters outside ASCII.
func NameOf(file string) string {
	stem := strings.ToLower(file[:len(file)-len(Extension(file))])
	name := strings.Join(strings.FieldsFunc(stem, func(r rune) bool { return r < utf8.RuneSelf && notAlphanumeric(r) }), "-")
	if !identity.ValidName(name) {
		return ""
	}
	return name
}
