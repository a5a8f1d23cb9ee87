package restictest

import (
	"os"
	"path/filepath"
	"testing"

	"warren/internal/testing/needtest"
)

// Folder returns the repository's folder bin if it holds restic, and "" otherwise.
func Folder() string {
	dir, _ := os.Getwd() // without it, none is found
	for ; dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if _, err := os.Stat(filepath.Join(dir, "tools", "restic", "go.mod")); err != nil {
			continue
		}
		if _, err := os.Stat(filepath.Join(dir, "bin", "restic")); err == nil {
			return filepath.Join(dir, "bin")
		}
	}
	return ""
}

// Program returns the path of restic. The test ends if there is none.
func Program(t testing.TB) string {
	t.Helper()
	if Folder() == "" {
		needtest.Missing(t, "bin/restic")
	}
	return filepath.Join(Folder(), "restic")
}
