package api

import (
	"testing"

	"warren/node/fault"
	"warren/session/broker"
)

func TestRefusedFilesHintNamesTheUser(t *testing.T) {
	t.Parallel()
	for _, code := range []fault.Code{fault.NoGrant, fault.NoGrantVerb} {
		err := explained(fault.New(fault.Denied, "no").Says(code), "anna", "d", broker.DialConfig{Verb: "files", OSUser: "bob"})
		if hint := fault.Of(err).Hint; hint != "warren policy explain anna d files --user bob" {
			t.Errorf("%s: %q", code, hint)
		}
	}
}
