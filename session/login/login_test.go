package login

import (
	"testing"

	"github.com/google/go-cmp/cmp"
)

// TestAssignments wants what pam_env of Debian 12 made of the same file, but for
// the blanks behind a value.
func TestAssignments(t *testing.T) {
	got := parseAssignments(`# a comment
PATH="/usr/bin:/bin:/opt/x"
http_proxy=http://proxy:3128   # office
export https_proxy='http://proxy:3128'
QUOTED="a 'b' c"
 SPACED = x
EMPTY=
OPEN="x
bad-key=1
=1
nothing
LAST=1`)
	want := []string{
		"PATH=/usr/bin:/bin:/opt/x", "http_proxy=http://proxy:3128", "https_proxy=http://proxy:3128",
		"QUOTED=a 'b' c", "EMPTY=", "OPEN=x", "LAST=1",
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
}
