package textfile

import (
	"bytes"
	"fmt"
	"unicode/utf8"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/encoding/unicode/utf32"
	"golang.org/x/text/transform"
)

// Error names the first line of a file that is not text. It quotes nothing, since the file may hold a
// secret.
type Error struct{ Line int }

func (e *Error) Error() string {
	return fmt.Sprintf("line %d is not UTF-8 text; save the file as UTF-8", e.Line)
}

// Decode returns the text of a file that a person hands in, in UTF-8 and without its byte order mark.
// Its error is an *Error.
func Decode(file []byte) ([]byte, error) {
	text := ByMark(file)
	endsInHalfACharacter := len(file)%2 == 1 && !utf8.Valid(file)

	number := 0
	for line := range bytes.Lines(text) {
		number++
		isText := utf8.Valid(line) && bytes.IndexByte(line, 0) < 0
		if !isText || endsInHalfACharacter && !bytes.HasSuffix(line, []byte("\n")) {
			return nil, &Error{number}
		}
	}
	return text, nil
}

// ByMark is Decode for files that need not be text throughout. It refuses nothing, and returns the
// bytes of a file without a mark unchanged.
func ByMark(file []byte) []byte {
	decoder := unicode.BOMOverride(transform.Nop)
	if bytes.HasPrefix(file, []byte("\xff\xfe\x00\x00")) || bytes.HasPrefix(file, []byte("\x00\x00\xfe\xff")) {
		decoder = utf32.UTF32(utf32.LittleEndian, utf32.UseBOM).NewDecoder()
	}
	text, _, _ := transform.Bytes(decoder, file) // these decoders replace what is invalid, and never fail
	return text
}
