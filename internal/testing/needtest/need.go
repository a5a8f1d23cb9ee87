package needtest

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// Programs ends the test unless each of names is an installed program.
func Programs(t testing.TB, names ...string) {
	t.Helper()
	var missing []string
	for _, name := range names {
		if !installed(name) {
			missing = append(missing, filepath.Base(name))
		}
	}
	if missing != nil {
		Missing(t, missing...)
	}
}

// installed also looks in the folders that only root has in PATH.
func installed(name string) bool {
	return slices.ContainsFunc([]string{"", "/usr/sbin/", "/sbin/"}, func(dir string) bool {
		_, err := exec.LookPath(dir + name)
		return err == nil
	})
}

// Root ends the test unless it runs as root.
func Root(t testing.TB) {
	t.Helper()
	if os.Geteuid() != 0 {
		Missing(t, "root")
	}
}

// Missing ends a test that has found out by itself what the machine lacks.
func Missing(t testing.TB, what ...string) {
	t.Helper()
	list := strings.Join(what, ", ")
	if os.Getenv("WARREN_TEST_ALL") != "" {
		t.Fatalf("this test needs %s, and WARREN_TEST_ALL forbids skipping it; see scripts/packages.txt", list)
	}
	if path := os.Getenv("WARREN_TEST_MISSING"); path != "" {
		if err := record(path, what); err != nil {
			t.Fatalf("record that %s is missing: %v", list, err)
		}
	}
	t.Skipf("needs %s; see scripts/packages.txt", list)
}

// record appends in one write, because many test programs share the file.
func record(path string, what []string) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o644)
	if err != nil {
		return err
	}
	defer f.Close()
	_, err = f.WriteString(strings.Join(what, "\n") + "\n")
	return err
}
