package shellword

import (
	"runtime"
	"strings"
)

// Quote joins words into a command line that a person can type into this system's shell.
func Quote(words ...string) string {
	if runtime.GOOS == "windows" {
		return joinQuoted(words, quoteWindows)
	}
	return POSIX(words...)
}

// POSIX joins words into a command line for sh, and quotes them where necessary.
func POSIX(words ...string) string { return joinQuoted(words, quotePOSIX) }

func joinQuoted(words []string, quote func(string) string) string {
	quoted := make([]string, len(words))
	for i, word := range words {
		quoted[i] = quote(word)
	}
	return strings.Join(quoted, " ")
}

func quotePOSIX(word string) string {
	if isPlain(word, "/.-_") {
		return word
	}
	return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
}

// quoteWindows quotes a word for both cmd and PowerShell. If the two have no form of the word in
// common, it quotes for PowerShell.
func quoteWindows(word string) string {
	switch {
	case isPlain(word, `/.-_\:`):
		return word
	// Double quotes do not protect these characters in both shells, and a final backslash would
	// escape the closing quote. So use PowerShell's single quotes.
	case strings.ContainsAny(word, "\"$`%") || strings.HasSuffix(word, `\`):
		return "'" + strings.ReplaceAll(word, "'", "''") + "'"
	}
	return `"` + word + `"`
}

// isPlain reports whether a word is not empty, and has only ASCII letters, digits and the given
// symbols.
func isPlain(word, symbols string) bool {
	return word != "" && !strings.ContainsFunc(word, func(r rune) bool {
		isNoLetter := (r < 'a' || r > 'z') && (r < 'A' || r > 'Z')
		return !strings.ContainsRune(symbols, r) && (r < '0' || r > '9') && isNoLetter
	})
}
