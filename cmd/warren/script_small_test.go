//go:build linux || darwin

package main

import (
	"crypto/sha256"
	"fmt"
	"os"
	"runtime"
	"strings"

	"github.com/rogpeppe/go-internal/testscript"
)

const (
	// leftOutVariable has this test's program behave as the small build; it holds small.Programs.
	leftOutVariable = "WARREN_TEST_LEFT_OUT"
	// smallVariable names a real small build, which then runs in its place.
	smallVariable = "WARREN_TEST_SMALL"
)

// chooseBuild sets the build of the verbs and nodes that follow. "other" is the small build of
// another version or architecture. The programs that it lacks are written to warren-device.NAME.zst.
func chooseBuild(ts *testscript.TestScript, neg bool, args []string) {
	usage(ts, neg, len(args) == 1, "build full|small|other")
	ts.Setenv(leftOutVariable, "")
	ts.Setenv(smallVariable, "")
	var suffix string
	switch args[0] {
	case "full":
		return
	case "small":
		ts.Setenv(smallVariable, os.Getenv(smallVariable))
	default:
		suffix = "\x50\x2a\x4d\x18\x01\x00\x00\x00x" // a frame that zstd skips
	}
	var programs []string
	for name, folder := range map[string]string{"telemetry": "monitoring/program", "poller": "agentless/polling"} {
		content, err := os.ReadFile("../../feature/" + folder + "/built/" + runtime.GOARCH + "/" + name + ".zst")
		ts.Check(err)
		content = append(content, suffix...)
		ts.Check(os.WriteFile(ts.MkAbs("warren-device."+name+".zst"), content, 0o600))
		programs = append(programs, fmt.Sprintf("%s:%x:%d", name, sha256.Sum256(content), len(content)))
	}
	ts.Setenv(leftOutVariable, strings.Join(programs, ","))
}
