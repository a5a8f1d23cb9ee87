package policy

import (
	"strings"
	"unicode/utf8"

	"github.com/tailscale/hujson"
)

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
