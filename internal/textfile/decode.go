package textfile

import (
	"bytes"
	"fmt"
	"unicode/utf8"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/encoding/unicode/utf32"
	"golang.org/x/text/transform"
)

// Error reports the number of the first line in a file that is not text. It does not quote the
// line, since the file may hold a secret.
type Error struct{ Line int }

func (e *Error) Error() string {
	return fmt.Sprintf("line %d is not UTF-8 text; save the file as UTF-8", e.Line)
}

// Decode returns the text of a file that a person has supplied, in UTF-8 and without its byte order
// mark. Its error is an *Error.
func Decode(file []byte) ([]byte, error) {
	text := DecodeLenient(file)
	// A file in UTF-16 or UTF-32 with an odd length has been cut off in its last line.
	endsInHalfACharacter := len(file)%2 == 1 && !utf8.Valid(file)

	lineNumber := 0
	for line := range bytes.Lines(text) {
		lineNumber++
		isText := utf8.Valid(line) && bytes.IndexByte(line, 0) < 0
		if !isText || endsInHalfACharacter && !bytes.HasSuffix(line, []byte("\n")) {
			return nil, &Error{lineNumber}
		}
	}
	return text, nil
}

// DecodeLenient is like Decode, for files that need not be text throughout. It refuses nothing, and
// returns a file without a byte order mark unchanged.
func DecodeLenient(file []byte) []byte {
	decoder := unicode.BOMOverride(transform.Nop)
	// BOMOverride does not know UTF-32, so check for its marks here.
	if bytes.HasPrefix(file, []byte("\xff\xfe\x00\x00")) || bytes.HasPrefix(file, []byte("\x00\x00\xfe\xff")) {
		decoder = utf32.UTF32(utf32.LittleEndian, utf32.UseBOM).NewDecoder()
	}
	text, _, _ := transform.Bytes(decoder, file) // These decoders replace invalid input, and never fail.
	return text
}
