package needtest

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// Programs ends the test, as Missing does, unless all the named programs are installed.
func Programs(t testing.TB, names ...string) {
	t.Helper()
	var missing []string
	for _, name := range names {
		if !isInstalled(name) {
			missing = append(missing, filepath.Base(name))
		}
	}
	if missing != nil {
		Missing(t, missing...)
	}
}

// isInstalled reports whether a program is on PATH, or in a folder that only root has on PATH.
func isInstalled(name string) bool {
	return slices.ContainsFunc([]string{"", "/usr/sbin/", "/sbin/"}, func(dir string) bool {
		_, err := exec.LookPath(dir + name)
		return err == nil
	})
}

// Root ends the test, as Missing does, unless it runs as root.
func Root(t testing.TB) {
	t.Helper()
	if os.Geteuid() != 0 {
		Missing(t, "root")
	}
}

// Missing skips the test because the machine lacks the given requirements, or fails it if
// WARREN_TEST_ALL is set. A test calls it directly after a check of its own.
func Missing(t testing.TB, requirements ...string) {
	t.Helper()
	list := strings.Join(requirements, ", ")
	if os.Getenv("WARREN_TEST_ALL") != "" {
		t.Fatalf("this test needs %s, and WARREN_TEST_ALL forbids skipping it; see scripts/packages.txt", list)
	}

	if path := os.Getenv("WARREN_TEST_MISSING"); path != "" {
		if err := recordMissing(path, requirements); err != nil {
			t.Fatalf("record that %s is missing: %v", list, err)
		}
	}
	t.Skipf("needs %s; see scripts/packages.txt", list)
}

// recordMissing appends the requirements to a file. It uses a single write, because many test
// programs share the file.
func recordMissing(path string, requirements []string) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o644)
	if err != nil {
		return err
	}
	defer f.Close()
	_, err = f.WriteString(strings.Join(requirements, "\n") + "\n")
	return err
}
