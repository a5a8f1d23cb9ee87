package statedir_test

import (
	"crypto/ed25519"
	"encoding/base32"
	"strings"
	"testing"
	"unicode/utf16"

	"warren/node/statedir"
)

// TestRecoveryKeyFromPaper: the key is printed or written down, and typed again on
// the day that everything else is lost.
func TestRecoveryKeyFromPaper(t *testing.T) {
	t.Parallel()
	want := ed25519.NewKeyFromSeed([]byte("an old seed with I, O and B's :)"))
	code := base32.StdEncoding.WithPadding(base32.NoPadding).EncodeToString(want.Seed())
	groups := make([]string, 0, len(code)/4)
	for i := 0; i < len(code); i += 4 {
		groups = append(groups, code[i:i+4])
	}
	line := strings.Join(groups, "-")
	var notepad []byte
	for _, unit := range utf16.Encode([]rune("\ufeff" + line + "\r\n")) {
		notepad = append(notepad, byte(unit), byte(unit>>8))
	}
	for how, text := range map[string]string{
		"as init wrote it":      "Recovery key of the warren mesh \"home\"\nmesh id 1234\n\n" + line + "\n\nWho holds this key can revoke anyone\n",
		"after a label":         "Recovery key: " + line,
		"with carriage returns": "mesh id 1234\r\r" + line + "\r\rWho holds this key\r",
		"alone":                 line,
		"without groups":        code,
		"small letters":         strings.ToLower(line),
		"with spaces":           strings.Join(groups, " "),
		"with other dashes":     strings.Join(groups, "–"),
		"in several lines":      "For the safe\n\n" + strings.Join(groups[:5], " ") + "\n" + strings.Join(groups[5:10], " ") + "\r\n" + strings.Join(groups[10:], " ") + "\n\nkeep this\n",
		"digits for letters":    strings.NewReplacer("O", "0", "I", "1", "B", "8").Replace(line),
		"with a mark":           "\ufeff" + line + "\r\n",
		"in UTF-16":             string(notepad),
	} {
		if got, err := statedir.ReadRecoveryKey([]byte(text)); err != nil || !got.Equal(want) {
			t.Errorf("%s: %v\n%s", how, err, text)
		}
	}
	for what, text := range map[string]string{
		"nothing":         "",
		"a group missing": strings.Join(groups[1:], "-"),
		"prose":           strings.Repeat("who holds this key can take over ", 2),
	} {
		if _, err := statedir.ReadRecoveryKey([]byte(text)); err == nil {
			t.Errorf("%s is a key", what)
		}
	}
}
