package main

import (
	"path/filepath"
	"strings"
	"testing"

	"warren/demo"
	"warren/node/fault"
)

// TestNoMeshInADemosFolder: the shell in which somebody tried the demo names its
// folder for as long as it is open.
func TestNoMeshInADemosFolder(t *testing.T) {
	folder := filepath.Join(demo.DefaultDir(), demo.TechnicianNode)
	t.Setenv("WARREN_STATE", folder)
	if d, err := (&app{}).newDir(); err == nil || !strings.HasSuffix(fault.Format(err), "; try: unset WARREN_STATE") {
		t.Errorf("a mesh would begin in %q, %v", d, err)
	}
	if d, err := (&app{state: folder}).newDir(); err != nil || string(d) != folder {
		t.Errorf("who names the folder gets %q, %v", d, err)
	}
}
