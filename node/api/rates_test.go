package api

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"warren/mesh/identity"
	"warren/node/fault"
)

func TestOneCallAfterAnotherIsSlowedDownAndNeverRefused(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r := NewRates()
		began := time.Now()
		for i := range callBurst + 60*callsPerSecond {
			if err := r.Allow(t.Context(), identity.NodeID{1}); err != nil {
				t.Fatalf("call %d: %v", i, err)
			}
		}
		if took := time.Since(began).Round(time.Millisecond); took != time.Minute {
			t.Errorf("the calls took %s of virtual time, want a minute", took)
		}
	})
}

func TestNobodyAsksTooMuch(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r := NewRates()
		id := identity.NodeID{1}
		const flood = 1000
		answers := make(chan error, flood)
		for range flood {
			go func() { answers <- r.Allow(t.Context(), id) }()
		}
		synctest.Wait()
		if waiting := flood - len(answers); waiting != callsPerSecond {
			t.Errorf("%d calls wait, want %d", waiting, callsPerSecond)
		}
		began := time.Now()
		err := r.Allow(t.Context(), identity.NodeID{2})
		if waited := time.Since(began); err != nil || waited != 0 {
			t.Errorf("another member waited %s and got %v", waited, err)
		}

		allowed := 0
		for range flood {
			err := <-answers
			if err == nil {
				allowed++
			} else if fault.KindOf(err) != fault.Unavailable || !strings.Contains(fault.Format(err), "sends too many requests; try: again in a moment") {
				t.Errorf("got %v", err)
			}
		}
		if want := callBurst + callsPerSecond; allowed != want {
			t.Errorf("%d calls were allowed, want %d", allowed, want)
		}
		if err := r.Allow(t.Context(), id); err != nil {
			t.Errorf("the refused calls were counted: %v", err)
		}
	})
}
