package main

import (
	"strings"
	"testing"

	jobv1 "warren/api/warren/job/v1"
)

func TestScriptListKeepsNamesWhole(t *testing.T) {
	t.Parallel()
	scripts := []*jobv1.LibraryScript{
		{Name: "free-disk-space-windows", Starter: true, System: "windows", Description: "Delete old update downloads, crash dumps, setup logs and temporary files."},
		{Name: "tidy", Version: 3, Author: "anna", Time: 1e12, System: "linux"},
	}
	for columns, times := range map[int]bool{0: true, 80: false, 120: true} {
		table := strings.Join(scriptTable(scripts, "OWNER", columns), "\n")
		if !strings.Contains(table, "free-disk-space-windows") || strings.Contains(table, "SAVED") != times {
			t.Errorf("in %d columns, want whole names, and times %t:\n%s", columns, times, table)
		}
	}
}
