package shellword

import (
	"runtime"
	"strings"
)

// Quote joins words to a command line as a person types it into this system's shell.
func Quote(words ...string) string {
	if runtime.GOOS == "windows" {
		return joinQuoted(words, windowsQuoted)
	}
	return POSIX(words...)
}

// POSIX joins words to a command line for sh, and quotes them where necessary.
func POSIX(words ...string) string { return joinQuoted(words, posixQuoted) }

func joinQuoted(words []string, quote func(string) string) string {
	quoted := make([]string, len(words))
	for i, word := range words {
		quoted[i] = quote(word)
	}
	return strings.Join(quoted, " ")
}

func posixQuoted(word string) string {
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

// isPlain reports whether a word is not empty, and has only ASCII letters, digits and the signs.
func isPlain(word, signs string) bool {
	return word != "" && !strings.ContainsFunc(word, func(r rune) bool {
		isNoLetter := (r < 'a' || r > 'z') && (r < 'A' || r > 'Z')
		return !strings.ContainsRune(signs, r) && (r < '0' || r > '9') && isNoLetter
	})
}
