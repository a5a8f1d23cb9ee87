package policy

import (
	"bytes"
	"strings"

	"github.com/tailscale/hujson"
)

// GrantText returns the i-th result of GrantTexts, or "" if there is none.
func GrantText(text []byte, i int) string {
	if all := GrantTexts(text); i >= 0 && i < len(all) {
		return all[i]
	}
	return ""
}

// GrantTexts returns the grants of a policy's text as they were written, each on one line and
// without comments.
func GrantTexts(text []byte) (out []string) {
	root, err := hujson.Parse(bytes.Clone(text))
	if err != nil {
		return nil
	}

	if list := asList(valueOf(asObject(root.Value), "grants")); list != nil {
		for _, grant := range list.Elements {
			grant.Minimize()
			out = append(out, addSpaces(grant.String()))
		}
	}
	return out
}

// addSpaces puts a space after each colon and comma outside strings.
func addSpaces(json string) string {
	var b strings.Builder
	quoted := false
	escaped := false
	for _, c := range json {
		b.WriteRune(c)
		switch {
		case escaped:
			escaped = false
		case quoted && c == '\\':
			escaped = true
		case c == '"':
			quoted = !quoted
		case !quoted && (c == ':' || c == ','):
			b.WriteByte(' ')
		}
	}
	return b.String()
}
