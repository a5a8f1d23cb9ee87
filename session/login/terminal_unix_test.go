//go:build unix

package login

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestMissingLocalesFallBack(t *testing.T) {
	v := Variables{"LANG": "de_DE.UTF-8", "LC_TIME": "en_GB.UTF-8", "LC_CTYPE": "UTF-8", "LC_COLLATE": "C", "LC_TERMINAL": "iTerm2"}
	v.fitLocales(func() []string { return nil }) // a system that lists none changes nothing
	v.fitLocales(func() []string { return []string{"C", "POSIX", "en_GB.utf8"} })

	want := Variables{"LANG": plainUTF8, "LC_TIME": "en_GB.UTF-8", "LC_CTYPE": plainUTF8, "LC_COLLATE": "C", "LC_TERMINAL": "iTerm2"}
	if diff := cmp.Diff(want, v); diff != "" {
		t.Error(diff)
	}
}

func TestUnknownTerminalTypeFallsBack(t *testing.T) {
	home := t.TempDir()
	for _, entry := range []string{"x/xterm-256color", "o/own", "6d/mac"} {
		if err := os.MkdirAll(filepath.Join(home, ".terminfo", entry), 0o755); err != nil {
			t.Fatal(err)
		}
	}

	for term, want := range map[string]string{"own": "own", "mac": "mac", "xterm-of-tomorrow": commonTerm} {
		v := Variables{"TERM": term, "HOME": home}
		v.FitTerminal(t.Context())
		if v["TERM"] != want {
			t.Errorf("%s became %s, want %s", term, v["TERM"], want)
		}
	}
}
