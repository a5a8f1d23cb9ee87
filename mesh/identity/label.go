package identity

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"strings"
)

// unaccented has a byte for each of U+00C0 to U+017F. Labels are keys that all
// versions have to agree on, so they cannot depend on Go's Unicode tables.
const unaccented = "aaaaaaaceeeeiiiidnooooo-ouuuuyts" + "aaaaaaaceeeeiiiidnooooo-ouuuuyty" +
	"aaaaaaccccccccddddeeeeeeeeeegggg" + "gggghhhhiiiiiiiiiiiijjkkklllllll" +
	"lllnnnnnnnnnoooooooorrrrrrssssss" + "ssttttttuuuuuuuuuuuuwwyyyzzzzzzs"

// Label is a name as a DNS label: "Paris Nord" is "paris-nord" and
// "Zürich" is "zurich". A name with letters of another script ends in a hash of the
// name. Only the empty name has an empty label, and a label is its own label.
func Label(name string) string {
	if ValidName(name) && !strings.Contains(name, "--") {
		return name
	}
	var letters strings.Builder
	lossy := false
	for _, r := range name {
		s, ok := transliterate(r)
		letters.WriteString(s)
		lossy = lossy || !ok
	}
	label := strings.Join(strings.FieldsFunc(letters.String(), func(r rune) bool { return r == '-' }), "-")
	if lossy || label == "" && name != "" {
		sum := sha256.Sum256([]byte(name))
		return Suffixed(cmp.Or(label, "site"), "-"+hex.EncodeToString(sum[:3]))
	}
	return Suffixed(label, "")
}

func transliterate(r rune) (string, bool) {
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

// Suffixed shortens a name as far as the suffix requires.
func Suffixed(name, suffix string) string {
	return strings.TrimRight(name[:min(len(name), MaxName-len(suffix))], "-") + suffix
}
