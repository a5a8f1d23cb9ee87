package main

import (
	"go/version"
	"os"
	"path/filepath"
	"regexp"
	"testing"
)

// The action setup-go installs exactly the Go that a go.mod names, and forbids fetching another.
func TestTheWorkflowsGoBuildsEveryModule(t *testing.T) {
	t.Chdir("../..")
	find := func(path, pattern string) string {
		text, err := os.ReadFile(path)
		match := regexp.MustCompile(pattern).FindSubmatch(text)
		if match == nil {
			t.Fatalf("%s has no %s: %v", path, pattern, err)
		}
		return string(match[1])
	}
	goOf := func(module string) string { return "go" + find(module, `(?m)^go (\S+)`) }

	installed := goOf(find(".github/workflows/windows.yml", `(?s)\n  build:.*?go-version-file: (\S+)`))
	modules, _ := filepath.Glob("*/*/go.mod")
	for _, module := range append(modules, "go.mod", "tools/go.mod") {
		if needed := goOf(module); version.Compare(installed, needed) < 0 {
			t.Errorf("%s needs %s, but the workflow installs %s", module, needed, installed)
		}
	}
}
