package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestCodeThatCompilesOnlyOnLinuxIsFound(t *testing.T) {
	dir := t.TempDir()
	for name, text := range map[string]string{
		"go.mod":       "module example\n\ngo 1.26\n",
		"kill.go":      "package example\n\nimport \"syscall\"\n\nfunc kill() error { return syscall.Kill(1, 0) }\n",
		"own_linux.go": "package example\n\nfunc own() {}\n",
		"own_test.go":  "package example\n\nfunc useOwn() { own() }\n",
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	findings, err := check(dir, "linux", []string{"./..."})
	if err != nil || len(findings) != 0 {
		t.Errorf("for Linux: %q, %v", findings, err)
	}
	findings, err = check(dir, "windows", []string{"./..."})
	if err != nil || len(findings) != 2 {
		t.Fatalf("for Windows: %q, %v", findings, err)
	}
	for i, want := range []string{"kill.go:5:36: undefined: syscall.Kill", "own_test.go:3:17: undefined: own"} {
		if !strings.HasSuffix(findings[i], want) {
			t.Errorf("found %q, want %q", findings[i], want)
		}
	}
}
