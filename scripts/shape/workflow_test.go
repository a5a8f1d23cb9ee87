package main

import (
	"go/version"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"warren/internal/testing/needtest"
)

// findAll returns the first group of each match of pattern in a file. There has to be one.
func findAll(t *testing.T, path, pattern string) []string {
	t.Helper()
	text, err := os.ReadFile(path)
	var found []string
	for _, match := range regexp.MustCompile(pattern).FindAllSubmatch(text, -1) {
		found = append(found, string(match[1]))
	}
	if len(found) == 0 {
		t.Fatalf("%s has no %s: %v", path, pattern, err)
	}
	return found
}

// The workflow installs one Go, and every module names it as its toolchain.
func TestTheWorkflowsGoBuildsEveryModule(t *testing.T) {
	needtest.Programs(t, "git")
	t.Chdir("../..")
	const toolchainLine, goLine = `(?m)^toolchain go(\S+)`, `(?m)^go (\S+)`
	toolchain := findAll(t, "go.mod", toolchainLine)[0]
	// The Makefile asks this module whether the installed Go is new enough.
	oldest := findAll(t, "tools/go.mod", goLine)[0]

	modules, err := exec.CommandContext(t.Context(), "git", "ls-files", "*go.mod").Output()
	if err != nil {
		t.Skipf("this is no clone: %v", err)
	}
	for module := range strings.FieldsSeq(string(modules)) {
		if named := findAll(t, module, toolchainLine)[0]; named != toolchain {
			t.Errorf("%s names the toolchain %s, but go.mod names %s", module, named, toolchain)
		}
		if needed := findAll(t, module, goLine)[0]; version.Compare("go"+needed, "go"+oldest) > 0 {
			t.Errorf("%s needs Go %s, but tools/go.mod needs only %s", module, needed, oldest)
		}
	}
	for _, installed := range findAll(t, ".github/workflows/windows.yml", `go-version\S*: (\S+)`) {
		if installed != toolchain {
			t.Errorf("the workflow installs Go %s, but go.mod names %s", installed, toolchain)
		}
	}
}

func TestMakeFetchesNoToolchain(t *testing.T) {
	needtest.Programs(t, "make")
	for _, setting := range []string{"auto", "path", "go1.999.0"} {
		const rule = "probe: ; @go list -m && echo $(GOARCH_HERE)"
		cmd := exec.CommandContext(t.Context(), "make", "-C", "../..", "-s", "--eval", rule, "probe")
		cmd.Env = append(cmd.Environ(), "GOTOOLCHAIN="+setting, "GOPROXY=off", "MAKEFLAGS=")
		out, err := cmd.CombinedOutput()
		if words := strings.Fields(string(out)); err != nil || len(words) != 2 || words[0] != "warren" {
			t.Errorf("with GOTOOLCHAIN=%s, make printed %q and ended with %v", setting, out, err)
		}
	}
}
