package transfer

import (
	"strings"
	"testing"

	"warren/node/fault"
	"warren/session/files/filecopy"
)

func TestUnknownUserHint(t *testing.T) {
	var r Result
	r.add(&leg{}, filecopy.Result{}, fault.New(fault.Denied, "no user").Try("--user NAME").Says(fault.NoUser, "bob"))
	if hint := r.Errors[0].Hint; !strings.Contains(hint, "USER@DEVICE") {
		t.Errorf("hint %q", hint)
	}
}
