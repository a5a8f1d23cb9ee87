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
	// MaxText bounds a script in bytes, and leaves a job room for its parameters.
	MaxText = job.MaxWork - 16<<10
	// MaxFile bounds a file, which may be UTF-16 with CRLF.
	MaxFile = 4 * MaxText

	maxExtension = 12
)

// ErrTooLarge is the error of a script beyond MaxText.
var ErrTooLarge = fmt.Errorf("a script of the library may have at most %d KiB", MaxText>>10)

// Decode turns a file that is handed in into UTF-8 with LF line ends.
func Decode(file []byte) (string, error) {
	if len(file) > MaxFile {
		return "", ErrTooLarge
	}
	text, err := textfile.Decode(file)
	if err != nil {
		return "", err
	}
	return normalise(text)
}

// normalise returns a script as machines read it, with LF line ends throughout, and checks it.
func normalise(script []byte) (string, error) {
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
		if at := strings.IndexFunc(line, conceals); at >= 0 {
			r, _ := utf8.DecodeRuneInString(line[at:])
			return fmt.Errorf("line %d has the control character %U, which can hide code from its readers: write it as an escape", i+1, r)
		}
	}
	return nil
}

// conceals reports whether a character moves a terminal's cursor or reorders text.
func conceals(r rune) bool {
	isASCIIControl := r < ' ' && r != '\t' && r != '\f'
	isOtherControl := r >= 0x7f && r <= 0x9f
	isBidiOverride := r >= 0x202a && r <= 0x202e
	isBidiIsolate := r >= 0x2066 && r <= 0x2069
	return isASCIIControl || isOtherControl || isBidiOverride || isBidiIsolate
}

// Extension returns a file name's extension in lower case, with its dot. It returns "" unless the
// extension is a few letters and digits.
func Extension(file string) string {
	ext := strings.ToLower(path.Ext(file))
	hasBadLength := len(ext) < 2 || len(ext) > maxExtension || len(ext) == len(file)
	if hasBadLength || ext[1] <= '9' || strings.ContainsFunc(ext[1:], notAlphanumeric) {
		return ""
	}
	return ext
}

func notAlphanumeric(r rune) bool { return (r < 'a' || r > 'z') && (r < '0' || r > '9') }

// NameOf makes a script's name of a file's: "Clear_Cache.sh" gives "clear-cache". It
// is empty where letters would be lost.
func NameOf(file string) string {
	stem := strings.ToLower(file[:len(file)-len(Extension(file))])
	name := strings.Join(strings.FieldsFunc(stem, func(r rune) bool { return r < utf8.RuneSelf && notAlphanumeric(r) }), "-")
	if !identity.ValidName(name) {
		return ""
	}
	return name
}
