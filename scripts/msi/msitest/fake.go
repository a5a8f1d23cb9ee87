package msitest

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"warren/internal/testing/needtest"
	"warren/scripts/msi"
)

// Fake is a package of a tiny program that does nothing. It needs the tools that build
// installers.
func Fake(t *testing.T) msi.Package {
	t.Helper()
	needtest.Programs(t, msi.Tools()...)
	path := filepath.Join(t.TempDir(), "fake.exe")
	cmd := exec.CommandContext(t.Context(), msi.Compiler, "-nostdlib", "-s", "-o", path, "-xc", "-")
	cmd.Stdin = strings.NewReader("int mainCRTStartup(void) { return 0; }")
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	program, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return msi.Package{Described: "v1.2.3", When: time.Unix(1795800000, 0).UTC(), Program: program, Licence: []byte("ours"), Notices: []byte("theirs")}
}
