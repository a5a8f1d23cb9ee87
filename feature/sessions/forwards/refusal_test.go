package forwards

import (
	"context"
	"testing"
	"time"

	"warren/node/client"
	"warren/node/fault"
	"warren/session/forward"
)

type fakeNamedSession struct{ client.Session }

func (fakeNamedSession) Technician(context.Context) string { return "anna" }

func TestPolicyRefusal(t *testing.T) {
	err := withPolicyHint(t.Context(), fakeNamedSession{}, "d", dialFault("d", forward.Address{}, forward.NotGranted))
	if hint := fault.Of(err).Hint; hint != "warren policy explain anna d forward" || forward.FailureOf(err) != forward.NotGranted {
		t.Errorf("%v, with the hint %q", err, hint)
	}
	if pause := clampPause(minPause, Local, err); pause < 10*time.Second {
		t.Errorf("the first pause is %s", pause)
	}
}
