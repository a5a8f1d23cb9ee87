package hosts

import (
	"context"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"
)

func TestPollDoesNotWaitForADeadGateway(t *testing.T) {
	for _, c := range []struct {
		answered, enough bool
		want             time.Duration
	}{{true, true, 0}, {true, false, gracePeriod}, {false, false, time.Minute}} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			began := time.Now()
			Poll(ctx, 2, func(ctx context.Context, i int) (bool, bool) {
				if i == 0 {
					<-ctx.Done()
					return false, false
				}
				return c.answered, c.enough
			})
			if took := time.Since(began); took != c.want {
				t.Errorf("%+v: took %s", c, took)
			}
		})
	}
}

func TestLoopbackIsServedWithTheFlagAlone(t *testing.T) {
	for _, text := range []string{"127.0.0.1", "127.9.9.9", "::1", "203.0.113.77"} {
		a := netip.MustParseAddr(text)
		if Serves(true, a) != a.IsLoopback() || Serves(false, a) == a.IsLoopback() {
			t.Errorf("%s: %v with --loopback, %v without", a, Serves(true, a), Serves(false, a))
		}
	}
}
