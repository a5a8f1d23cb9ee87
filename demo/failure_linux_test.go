package demo

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"warren/node/fault"
)

func TestADemoThatFailsKeepsItsLogs(t *testing.T) {
	top, err := os.MkdirTemp("", "demo") //nolint:usetesting // a short name, for the socket
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(top)
	// This program founds a mesh, with a key, and fails to run it.
	exe, dir := filepath.Join(top, "warren"), filepath.Join(top, "d")
	script := "#!/bin/sh\nmkdir -p \"$2\"; touch \"$2/node.key\"\n[ \"$3\" != up ] || { echo 'the disk is on fire' >&2; exit 1; }\n"
	if err := os.WriteFile(exe, []byte(script), 0o700); err != nil {
		t.Fatal(err)
	}
	err = Run(t.Context(), Config{Exe: exe, Dir: dir, Say: t.Logf})
	if said := fault.Format(err); !strings.Contains(said, "the disk is on fire") || !strings.HasSuffix(said, "logs in "+dir) {
		t.Errorf("the demo said %q", said)
	}
	left, _ := filepath.Glob(filepath.Join(dir, "*"))
	if diff := cmp.Diff([]string{filepath.Join(dir, "hq-1.log"), filepath.Join(dir, marker)}, left); diff != "" {
		t.Errorf("what is left (-want +got):\n%s", diff)
	}
	if err := claim(dir); err != nil {
		t.Errorf("the next demo: %v", err)
	}
}
