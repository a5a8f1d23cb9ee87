package client_test

import (
	"fmt"
	"testing"

	"github.com/google/go-cmp/cmp"

	"warren/node/client"
	"warren/node/fault"
	"warren/session"
)

// TestRefusalsHaveCodes: a page says each in its own language.
func TestRefusalsHaveCodes(t *testing.T) {
	t.Parallel()
	seen := map[fault.Code]error{}
	for _, err := range []error{
		&session.Refusal{Cause: session.CauseTechnician},
		&session.Refusal{Cause: session.CauseVerb, Verb: "view"},
		&session.Refusal{Cause: session.CauseUser, Verb: "shell", User: "kim"},
		&session.Refusal{Cause: session.CauseNoVerb, Verb: "view"},
		&session.Refusal{Cause: session.CauseNoUser, User: "kim"},
		&session.Refusal{Cause: session.CauseNoLogin, User: "kim"},
		&session.Refusal{Cause: session.CauseOtherUser, User: "kim", Offered: "kiosk"},
		&session.Refusal{Cause: session.CauseUnsupported, Verb: "view"},
		session.ErrRefused, session.ErrNoAnswer, session.ErrBusy, session.ErrUnreachable,
	} {
		said := fault.Of(client.SessionFault(fmt.Errorf("open: %w", err))).Said
		if before, twice := seen[said.Code]; said.Code == "" || twice {
			t.Errorf("%v is said as %v, like %v", err, said, before)
		}
		seen[said.Code] = err
	}
	want := fault.Said{Code: fault.OwnUserOnly, Args: []string{"kiosk", "kim"}}
	got := fault.Of(client.SessionFault(&session.Refusal{Cause: session.CauseOtherUser, User: "kim", Offered: "kiosk"})).Said
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("-want +got:\n%s", diff)
	}
}
