package node

import (
	"bytes"
	"os"
	"strconv"
	"strings"
	"testing"
)

// TestProgramPagesAreDropped lets go of the pages of this test program, which
// goes on all the same.
func TestProgramPagesAreDropped(t *testing.T) {
	before := residentFile(t)
	findBinaryPages().evict()
	if after := residentFile(t); after > before*3/4 {
		t.Errorf("%d kB of the program's file are in memory, and were %d", after, before)
	}
}

func residentFile(t *testing.T) int {
	t.Helper()
	status, err := os.ReadFile("/proc/self/status")
	if err != nil {
		t.Fatal(err)
	}
	_, rest, _ := bytes.Cut(status, []byte("RssFile:"))
	n, err := strconv.Atoi(strings.Fields(string(rest))[0])
	if err != nil {
		t.Fatal(err)
	}
	return n
}
