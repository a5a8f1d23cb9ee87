package transfer

import (
	"strings"
	"testing"

	"warren/node/fault"
	"warren/session/files/filecopy"
)

func TestUnknownUserHint(t *testing.T) {
	var r Result
	r.addLeg(&leg{}, filecopy.Result{}, fault.New(fault.Denied, "no user").Try("--user NAME").Says(fault.NoUser, "bob"))
	if hint := r.Errors[0].Hint; !strings.Contains(hint, "USER@DEVICE") {
		t.Errorf("hint %q", hint)
	}
}

func TestUnknownUserHintKeepsTheChoice(t *testing.T) {
	var r Result
	r.addLeg(&leg{}, filecopy.Result{}, fault.New(fault.Denied, "no user").Try("--user NAME, where you can choose kim, root").Says(fault.NoUser, "bob"))
	if hint := r.Errors[0].Hint; hint != "USER@DEVICE:PATH, where you can choose kim, root" {
		t.Errorf("hint %q", hint)
	}
}

func TestAnErrorOfWindowsLosesItsFullStop(t *testing.T) {
	got := (&leg{}).explainFailure(filecopy.Failure{Path: "C:/x", Cause: filecopy.Missing, Message: "Access is denied."})
	if !strings.HasSuffix(got.Message, "C:/x: Access is denied") {
		t.Errorf("message %q", got.Message)
	}
}
