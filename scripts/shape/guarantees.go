package main

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// guaranteesFile has the patterns of the tests that a second run never excuses.
const guaranteesFile = "scripts/guarantees.txt"

// checkGuarantees reports patterns that select no test, as happens after a test is moved or renamed.
// tests has the Go tests, as PACKAGE.TEST.
func (r *report) checkGuarantees(root string, tests []string) error {
	text, err := os.ReadFile(filepath.Join(root, guaranteesFile))
	if err != nil {
		return err
	}
	scripts, _ := os.ReadDir(filepath.Join(root, "test/cli/testdata")) // without them, their patterns are reported
	for _, script := range scripts {
		tests = append(tests, "warren/test/cli.TestScripts/"+script.Name())
	}

	for line := range strings.SplitSeq(string(text), "\n") {
		if line == "" || strings.HasPrefix(line, "#") {
			continue
		}
		for _, alternative := range splitFirstGroup(line) {
			pattern, err := regexp.Compile(alternative)
			if err != nil {
				return err
			}
			if !slices.ContainsFunc(tests, pattern.MatchString) {
				r.find(guaranteesFile, "%s selects no test", alternative)
			}
		}
	}
	return nil
}

// splitFirstGroup turns a(b|c)d into abd and acd. The group must not hold another one.
func splitFirstGroup(pattern string) (patterns []string) {
	before, rest, _ := strings.Cut(pattern, "(")
	group, after, _ := strings.Cut(rest, ")")
	for alternative := range strings.SplitSeq(group, "|") {
		patterns = append(patterns, before+alternative+after)
	}
	return patterns
}
