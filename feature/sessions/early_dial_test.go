package sessions

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// countedConn counts the connections that are open.
type countedConn struct {
	net.Conn

	open *atomic.Int32
}

func (c countedConn) Close() error {
	c.open.Add(-1)
	return nil
}

func TestDialEarly(t *testing.T) {
	const roundTrip = 150 * time.Millisecond
	for name, test := range map[string]struct {
		lostDials, refusedDials int32
		pingDelay               time.Duration
		pingErr                 error
		want                    time.Duration
		wantErr                 bool
	}{
		"no loss":        {want: roundTrip},
		"ping lost":      {pingDelay: time.Second, want: roundTrip},
		"one dial lost":  {lostDials: 1, want: roundTrip + secondDialDelay},
		"two dials lost": {lostDials: 2, want: 2*roundTrip + lastDialDelay},
		"no route yet":   {refusedDials: 2, want: 2*roundTrip + lastDialDelay},
		"refused":        {refusedDials: 3, want: roundTrip + lastDialDelay, wantErr: true},
		"offline":        {lostDials: 3, pingErr: errors.New("offline"), want: roundTrip, wantErr: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var dials, open atomic.Int32
				dial := func(context.Context) (net.Conn, error) {
					switch n := dials.Add(1); {
					case n <= test.refusedDials:
						return nil, errors.New("refused")
					case n <= test.lostDials:
						time.Sleep(time.Second)
					}
					time.Sleep(roundTrip)
					open.Add(1)
					return countedConn{open: &open}, nil
				}

				began := time.Now()
				conn, err := dialEarly(t.Context(), dial, func() error {
					time.Sleep(roundTrip + test.pingDelay)
					return test.pingErr
				})
				if took := time.Since(began); (err != nil) != test.wantErr || took != test.want {
					t.Errorf("returned after %s with %v, want %s", took, err, test.want)
				}

				if err == nil {
					conn.Close()
				}
				time.Sleep(time.Minute)
				if open.Load() != 0 {
					t.Errorf("%d connections are left open", open.Load())
				}
			})
		})
	}
}
