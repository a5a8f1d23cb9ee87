package sessions

import (
	"testing"

	"warren/node/fault"
	"warren/session/broker"
)

func TestRefusalHintNamesTheUser(t *testing.T) {
	t.Parallel()
	for verb, user := range map[string]string{"files": " --user bob", "shell": " --user bob", "forward": ""} {
		for _, code := range []fault.Code{fault.NoGrant, fault.NoGrantVerb, fault.NotMet} {
			err := explained(fault.New(fault.Denied, "no").Says(code), "anna", "d", broker.DialConfig{Verb: verb, OSUser: "bob"})
			if hint := fault.Of(err).Hint; hint != "warren policy explain anna d "+verb+user {
				t.Errorf("%s, %s: %q", verb, code, hint)
			}
		}
	}
}
