package inventory

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
)

func TestASessionChangeIsReportedAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeMachine(t)
		changes := make(chan struct{})
		f.cfg.SessionChanges = changes
		f.boot()
		var people atomic.Int32
		f.c.sources = []*source{{section: "logins", interval: time.Minute, minor: true, read: func(context.Context, readRequest) (reading, error) {
			return loginsReading([]*fleetv1.Login{{User: "anna"}, {User: `BÜRO\Jörg Müller`}}[:people.Load()]), nil
		}}}
		go func() { _ = f.c.Run(t.Context()) }()
		synctest.Wait()
		for _, n := range []int32{1, 2, 1, 0} {
			people.Store(n)
			changes <- struct{}{}
			synctest.Wait()
			equal(t, len(f.inventory().GetLogins()), int(n))
		}
	})
}
