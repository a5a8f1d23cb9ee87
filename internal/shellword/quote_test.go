package shellword

import "testing"

func TestWordsAreQuotedForWindowsShells(t *testing.T) {
	t.Parallel()
	for word, want := range map[string]string{
		`C:\ProgramData\warren`:  `C:\ProgramData\warren`,
		`C:\Users\Jürgen O'Hara`: `"C:\Users\Jürgen O'Hara"`,
		`D:\it's $5`:             `'D:\it''s $5'`,
		``:                       `""`,
	} {
		if got := quoteWindows(word); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
