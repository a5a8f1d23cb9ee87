package identity

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"strings"
)

// unaccented has the ASCII replacement for each of U+00C0 to U+017F. Labels are keys that all
// versions must agree on, so they cannot depend on Go's Unicode tables.
const unaccented = "aaaaaaaceeeeiiiidnooooo-ouuuuyts" + "aaaaaaaceeeeiiiidnooooo-ouuuuyty" +
	"aaaaaaccccccccddddeeeeeeeeeegggg" + "gggghhhhiiiiiiiiiiiijjkkklllllll" +
	"lllnnnnnnnnnoooooooorrrrrrssssss" + "ssttttttuuuuuuuuuuuuwwyyyzzzzzzs"

// Label converts a name to a DNS label: "Paris Nord" becomes "paris-nord" and "Zürich" becomes
// "zurich". If the name has letters of another script, the label ends in a hash of the name. Only
// the empty name has an empty label, and converting a label again does not change it.
func Label(name string) string {
	if ValidName(name) && !strings.Contains(name, "--") {
		return name
	}

	var letters strings.Builder
	lossy := false
	for _, r := range name {
		s, ok := transliterateRune(r)
		letters.WriteString(s)
		lossy = lossy || !ok
	}

	label := strings.Join(strings.FieldsFunc(letters.String(), func(r rune) bool { return r == '-' }), "-")
	nothingLeft := label == "" && name != ""
	if lossy || nothingLeft {
		sum := sha256.Sum256([]byte(name))
		return Suffixed(cmp.Or(label, "site"), "-"+hex.EncodeToString(sum[:3]))
	}
	return Suffixed(label, "")
}

// transliterateRune returns the replacement for r in a label, and false if r has no ASCII
// equivalent.
func transliterateRune(r rune) (string, bool) {
	switch r {
	case 'ß':
		return "ss", true
	case 'Æ', 'æ':
		return "ae", true
	case 'Œ', 'œ':
		return "oe", true
	case 'Þ', 'þ':
		return "th", true
	case 'Ș', 'ș':
		return "s", true
	case 'Ț', 'ț':
		return "t", true
	}

	switch {
	case 'a' <= r && r <= 'z', '0' <= r && r <= '9':
		return string(r), true
	case 'A' <= r && r <= 'Z':
		return string(r - 'A' + 'a'), true
	case r < 0xc0, 0x2000 <= r && r < 0x2070: // punctuation
		return "-", true
	case r < 0x180:
		return unaccented[r-0xc0:][:1], true
	case 0x300 <= r && r < 0x370: // combining accents
		return "", true
	}
	return "-", false
}

// Suffixed appends suffix to name, and shortens name if needed to stay within MaxName.
func Suffixed(name, suffix string) string {
	return strings.TrimRight(name[:min(len(name), MaxName-len(suffix))], "-") + suffix
}
