package shellword

import (
	"runtime"
	"strings"
)

// Quote is a word as a person types it into this system's shell.
func Quote(word string) string {
	if runtime.GOOS == "windows" {
		return windowsQuoted(word)
	}
	return POSIX(word)
}

// POSIX is a word for sh.
func POSIX(word string) string {
	if isPlain(word, "/.-_") {
		return word
	}
	return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
}

// windowsQuoted is a word for both cmd and PowerShell, or for the latter alone where
// they have no form in common.
func windowsQuoted(word string) string {
	switch {
	case isPlain(word, `/.-_\:`):
		return word
	case strings.ContainsAny(word, "\"$`%") || strings.HasSuffix(word, `\`):
		return "'" + strings.ReplaceAll(word, "'", "''") + "'"
	}
	return `"` + word + `"`
}

// isPlain tells that a word has only ASCII letters, digits and the signs.
func isPlain(word, signs string) bool {
	return !strings.ContainsFunc(word, func(r rune) bool {
		isNoLetter := (r < 'a' || r > 'z') && (r < 'A' || r > 'Z')
		return !strings.ContainsRune(signs, r) && (r < '0' || r > '9') && isNoLetter
	})
}
