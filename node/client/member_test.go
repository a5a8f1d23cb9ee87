package client

import (
	"errors"
	"fmt"
	"testing"

	"warren/node/fault"
)

func TestUnansweredSaysTheCauseAlone(t *testing.T) {
	t.Parallel()
	refused := errors.New("[::1]:41820: connection refused")
	one := fault.New(fault.Unavailable, "controller 0011 does not answer: %w", refused).Because(Unreached).Try("whether it runs")
	for want, last := range map[string]error{
		"warren: no controller answers: none is known; try: warren status":                     nil,
		"warren: no controller answers: [::1]:41820: connection refused; try: warren status":   fault.New(fault.Unavailable, "%w", fmt.Errorf("ask: %w", one)).Because(Unreached),
		"warren: no controller answers: no controller leads at the moment; try: warren status": fault.New(fault.Unavailable, "no controller leads at the moment"),
	} {
		err := Unanswered(last)
		if got := fault.Format(err); got != want || fault.Of(err).Reason != "no-controller" {
			t.Errorf("%q (%s), want %q", got, fault.Of(err).Reason, want)
		}
	}
}

func TestUnansweredSaysWhetherTheRequestMayHaveArrived(t *testing.T) {
	t.Parallel()
	for last, want := range map[error]fault.Code{
		nil: fault.NoController,
		fault.New(fault.Unavailable, "connection refused").Because(Unreached): fault.NoController,
		errors.New("the connection was reset"):                                fault.InDoubt,
	} {
		if got := fault.Of(Unanswered(last)).Said.Code; got != want {
			t.Errorf("after %v the code is %s, want %s", last, got, want)
		}
	}
}
