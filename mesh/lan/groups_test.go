package lan

import (
	"slices"
	"testing"
)

func TestEachChangeAndEachFourthLookIsAFullOne(t *testing.T) {
	var seen interfaceCache
	var full []int
	for i, interfaces := range "aaaaaabab" {
		if !seen.canSkipScan(string(interfaces)) {
			full = append(full, i)
		}
	}
	if want := []int{0, 4, 6, 7, 8}; !slices.Equal(full, want) {
		t.Errorf("looks %v were full ones, want %v", full, want)
	}
}
