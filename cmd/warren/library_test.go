package main

import (
	"cmp"
	"strings"
	"testing"
	"testing/synctest"

	"golang.org/x/time/rate"

	jobv1 "warren/api/warren/job/v1"
	"warren/node/fault"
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

func TestAnImportKeepsWithinAControllersRateLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		// A fake of an older controller, which refuses at once. A script takes two calls.
		limit := rate.NewLimiter(20, 200)
		call := func() error {
			if limit.Allow() {
				return nil
			}
			return fault.New(fault.Unavailable, "node 00000000 sends too many requests")
		}
		for i := range 500 {
			_, err := paced(t.Context(), func() {}, func() (int, error) { return i, cmp.Or(call(), call()) })
			if err != nil {
				t.Fatalf("script %d: %v", i, err)
			}
		}
		for message, want := range map[string]int{"no controller answered": 1, "too many requests": 60} {
			calls := 0
			_, err := paced(t.Context(), func() {}, func() (int, error) { calls++; return 0, fault.New(fault.Unavailable, "%s", message) })
			if err == nil || calls != want {
				t.Errorf("%s: %v after %d calls, want %d", message, err, calls, want)
			}
		}
	})
}
