package restictest

import (
	"os"
	"path/filepath"
	"testing"

	"warren/internal/testing/needtest"
)

// Folder returns the path of the repository's bin folder if that holds restic, and "" otherwise.
func Folder() string {
	dir, _ := os.Getwd() // after an error, nothing is found
	// Walk up from the working directory. The file tools/restic/go.mod marks the repository's root.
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

// Program returns the path of restic. If there is none, it ends the test as needtest.Missing does.
func Program(t testing.TB) string {
	t.Helper()
	if Folder() == "" {
		needtest.Missing(t, "bin/restic")
	}
	return filepath.Join(Folder(), "restic")
}
