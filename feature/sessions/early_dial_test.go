package sessions

import (
	"context"
	"errors"
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"
)

func TestDialEarly(t *testing.T) {
	const roundTrip = 150 * time.Millisecond
	for name, test := range map[string]struct {
		firstTakes time.Duration
		firstErr   error
		want       time.Duration
		wantClosed bool
	}{
		"ready":   {firstTakes: roundTrip, want: roundTrip},
		"refused": {firstErr: errors.New("no route"), want: 2 * roundTrip},
		"late":    {firstTakes: time.Second, want: 2*roundTrip + earlyDialGrace, wantClosed: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				began := time.Now()
				first, second := net.Pipe()
				dial, stop := dialEarly(t.Context(), func(context.Context) (net.Conn, error) {
					if time.Since(began) == 0 {
						time.Sleep(test.firstTakes)
						return first, test.firstErr
					}
					time.Sleep(roundTrip)
					return second, nil
				})

				time.Sleep(roundTrip) // the ping
				if _, err := dial(t.Context()); err != nil || time.Since(began) != test.want {
					t.Errorf("connected after %s with %v, want %s", time.Since(began), err, test.want)
				}

				stop()
				time.Sleep(time.Minute)
				if closed := errors.Is(first.SetDeadline(time.Time{}), io.ErrClosedPipe); closed != test.wantClosed {
					t.Errorf("the early connection is closed: %v", closed)
				}
			})
		})
	}
}
