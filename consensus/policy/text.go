package policy

import (
	"bytes"
	"encoding/binary"
	"slices"
	"strings"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/tailscale/hujson"
)

// Text converts a policy file to the form in which it is signed and stored: UTF-8 without a
// byte-order mark. Editors on Windows add such a mark, or save UTF-16. A file in another encoding
// is returned unchanged, and Parse reports the first invalid byte.
func Text(file []byte) []byte {
	if rest, ok := bytes.CutPrefix(file, []byte("\xef\xbb\xbf")); ok {
		return rest
	}

	order, marked := detectUTF16(file)
	if order == nil {
		return file
	}

	units := make([]uint16, 0, len(file)/2)
	for pair := range slices.Chunk(file, 2) {
		if len(pair) < 2 {
			return file // cut in the middle of a character
		}
		units = append(units, order.Uint16(pair))
	}
	if marked {
		units = units[1:]
	}
	return []byte(string(utf16.Decode(units)))
}

// detectUTF16 returns the byte order of a UTF-16 file, or nil for another file. Without a
// byte-order mark it checks the first character, since no other text has a zero byte there.
func detectUTF16(file []byte) (order binary.ByteOrder, marked bool) {
	switch {
	case bytes.HasPrefix(file, []byte("\xff\xfe")):
		return binary.LittleEndian, true
	case bytes.HasPrefix(file, []byte("\xfe\xff")):
		return binary.BigEndian, true
	case len(file) < 2 || (file[0] == 0) == (file[1] == 0):
		return nil, false
	case file[0] == 0:
		return binary.BigEndian, false
	}
	return binary.LittleEndian, false
}

// readWord reads a string without control characters. Such a character means that somebody wrote
// DOMAIN\user with a single backslash, which starts an escape sequence.
func (r *reader) readWord(v *hujson.Value, what string) (string, bool) {
	s, ok := r.readString(v, what)
	if ok && strings.ContainsAny(s, "\b\f\n\r\t") {
		lit, _ := v.Value.(hujson.Literal)
		r.fail(r.placeOf(v), "%s", backslashHint(string(lit)))
		return "", false
	}
	return s, ok
}

// backslashHint returns a message that shows a string literal with its single backslashes doubled.
func backslashHint(literal string) string {
	twice := strings.NewReplacer(`\\`, `\\`, `\"`, `\"`, `\`, `\\`).Replace(literal)
	return "a single backslash changes the letter after it; write two backslashes: " + truncateText(twice, 60)
}

// typographyHint returns advice if text begins with a typographic character that word processors,
// chats and web pages substitute for a plain one. Otherwise it returns "".
func typographyHint(text string) string {
	switch c, _ := utf8.DecodeRuneInString(text); {
	case strings.ContainsRune("“”„‟‘’‚«»", c):
		return "the quotation mark " + string(c) + ` was changed on its way here; type a plain " in its place`
	case strings.HasPrefix(text, `\u00a0`):
		return "a space that does not break lines; type a plain one in its place"
	}
	return ""
}
