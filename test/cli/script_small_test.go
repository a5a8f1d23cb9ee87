//go:build linux || darwin

package cli

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"

	"github.com/rogpeppe/go-internal/testscript"

	"warren/test/harness"
)

// binaryVariable names the binary that a script runs in place of this tree's full build.
const binaryVariable = "WARREN_SCRIPT_BINARY"

// chooseBuild sets the build of the commands and nodes that follow. "other" is the small build of
// another version or architecture. The programs that it lacks are written to warren-device.NAME.zst.
func chooseBuild(ts *testscript.TestScript, neg bool, args []string) {
	usage(ts, neg, len(args) == 1, "build full|small|other")
	build := args[0]
	if build == "full" {
		ts.Setenv(binaryVariable, "")
		return
	}

	programs := writeLeftOutPrograms(ts, build)
	if packaged := os.Getenv("WARREN_TEST_SMALL"); packaged != "" && build == "small" { // set by make packaging
		ts.Setenv(binaryVariable, packaged)
		return
	}

	// A full build that is linked with this list behaves as the small one.
	path := filepath.Join(workspace, ts.Name(), build, "warren")
	if _, err := os.Stat(path); err != nil {
		ts.Check(harness.Build(of(ts).t.Context(), path, "-X warren/internal/small.Programs="+programs))
	}
	ts.Setenv(binaryVariable, path)
}

// writeLeftOutPrograms writes the programs that a small build lacks, and returns its small.Programs.
func writeLeftOutPrograms(ts *testscript.TestScript, build string) string {
	var programs []string
	for name, folder := range map[string]string{"telemetry": "monitoring/program", "poller": "agentless/polling"} {
		content, err := os.ReadFile("../../feature/" + folder + "/built/" + runtime.GOARCH + "/" + name + ".zst")
		ts.Check(err)
		if build == "other" {
			content = append(content, "\x50\x2a\x4d\x18\x01\x00\x00\x00x"...) // a frame that zstd skips
		}

		ts.Check(os.WriteFile(ts.MkAbs("warren-device."+name+".zst"), content, 0o600))
		programs = append(programs, fmt.Sprintf("%s:%x:%d", name, sha256.Sum256(content), len(content)))
	}
	return strings.Join(programs, ",")
}
