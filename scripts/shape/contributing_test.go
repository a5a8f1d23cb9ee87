package main

import (
	"os"
	"path/filepath"
	"regexp"
	"testing"
)

// People open the files that a recipe names, so those are written from the root of the tree.
func TestContributingNamesOnlyFilesThatExist(t *testing.T) {
	const root = "../.."
	text, err := os.ReadFile(filepath.Join(root, "CONTRIBUTING.md"))
	if err != nil {
		t.Fatal(err)
	}
	named := regexp.MustCompile("[`(]((?:\\.ci|api|bench|cmd|consensus|docs|feature|fleet|gateway|internal|mesh|node|programs|scripts|session|test|web)/[\\w./-]+)[`)]").FindAllSubmatch(text, -1)
	if len(named) < 50 {
		t.Fatalf("only %d paths were recognised", len(named))
	}
	for _, path := range named {
		if _, err := os.Stat(filepath.Join(root, string(path[1]))); err != nil {
			t.Errorf("CONTRIBUTING.md names %s, which is not there", path[1])
		}
	}
}
