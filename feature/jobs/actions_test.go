package jobs

import (
	"fmt"
	"strings"
	"testing"

	jobv1 "warren/api/warren/job/v1"
	"warren/fleet/job/action"
	"warren/fleet/script"
)

func TestAMacRefusesBuiltInWorkForOtherSystems(t *testing.T) {
	t.Parallel()
	for _, a := range builtinActions() {
		work := &jobv1.Work{What: &jobv1.Work_Action{Action: &jobv1.Action{Name: a.Name}}}
		if err := permitOnSystem("darwin", work); (err == nil) != (a.Name == action.WakeName) {
			t.Errorf("%s on macOS: %v", a.Name, err)
		}
		if err := permitOnSystem("linux", work); err != nil {
			t.Errorf("%s on Linux: %v", a.Name, err)
		}
	}
	for text, want := range map[string]string{
		script.Starter("restart-service").GetText(): "starter scripts are for Linux and Windows",
		"#!/bin/zsh\nsw_vers\n":                     "<nil>",
	} {
		work := &jobv1.Work{What: &jobv1.Work_Script{Script: &jobv1.Script{Text: []byte(text)}}}
		if got := fmt.Sprint(permitOnSystem("darwin", work)); !strings.Contains(got, want) {
			t.Errorf("%.30q on macOS: got %s, want %s", text, got, want)
		}
	}
}
