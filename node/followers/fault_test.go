package followers_test

import (
	"context"
	"encoding/binary"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/internal/retry"
	"warren/internal/testing/faulttest"
	"warren/internal/testing/waittest"
	"warren/mesh/heartbeat"
	"warren/mesh/identity"
	"warren/node/followers"
	"warren/node/host/hosttest"
	"warren/node/view"
)

// provider is a controller's register and hub, with machines that are only IDs, in pools of 20.
type provider struct {
	*hosttest.World
	hub        *followers.Hub
	heartbeats *heartbeat.Register
}

// listener is what one machine has been sent.
type listener struct {
	table          *heartbeat.Table
	messages, rows atomic.Int64
}

func machineID(i int) (id identity.NodeID) {
	binary.BigEndian.PutUint32(id[:], uint32(i+1))
	return id
}

// connect attends and follows until ctx ends. Machine -1 is a laptop, which wants everything.
func (p *provider) connect(ctx context.Context, i int, l *listener) {
	const inPool = 20
	head, policy := p.Log().Head(), p.View.Now().PolicyHash()
	req := &warrenv1.FollowRequest{Pooled: true, Format: view.Format, Entries: p.Log().Len(), Head: head[:], Policy: policy[:]}
	for n := 0; n < inPool && i >= 0; n++ {
		id := machineID(i - i%inPool + n)
		req.Wanted = append(req.Wanted, id[:])
	}
	defer p.heartbeats.Attend(machineID(i), nil)()
	_ = p.hub.Serve(ctx, machineID(i), req, func() error { return nil }, func(v *warrenv1.View) error {
		l.table.Take(v.GetPresence())
		l.messages.Add(1)
		l.rows.Add(int64(len(v.GetPresence())))
		return nil
	})
}

// TestFaultASiteFlaps: the uplink of a tenth of 3,000 machines goes and comes for an hour. The
// controller misses each machine, and each returns, up to a quarter of the period late. No other
// site hears of it, a laptop hears of each change once, and all end with the truth.
func TestFaultASiteFlaps(t *testing.T) {
	waittest.Long(t)
	for _, period := range []time.Duration{8 * time.Second, 30 * time.Second, 5 * time.Minute} {
		t.Run(period.String(), func(t *testing.T) {
			fault := faulttest.Begin(t, "a site flaps every "+period.String())
			synctest.Test(t, func(t *testing.T) { flap(t, fault, period) })
		})
	}
}

func flap(t *testing.T, fault *faulttest.Run, period time.Duration) {
	machines, flaps := fault.Pick(400, 3000), int(time.Duration(fault.Pick(10, 60))*time.Minute/period)
	atSite := machines / 10
	const dead = 0 // it does not return from the last outage
	w := hosttest.New(t)
	table := heartbeat.NewTable(w.Log().Mesh())
	p := &provider{World: w, heartbeats: heartbeat.NewRegister(table)}
	p.hub = followers.New(followers.Config{Self: w.Self, View: w.View, Presence: table, Checkpoints: func() []*warrenv1.Statement { return nil }})
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	defer running.Wait()
	defer cancel()
	running.Go(func() { _ = p.hub.Run(ctx) })
	running.Go(func() { _ = p.heartbeats.Run(ctx) })
	laptop, devices := &listener{table: heartbeat.NewTable(w.Log().Mesh())}, make([]listener, machines)
	running.Go(func() { p.connect(ctx, -1, laptop) })
	began := time.Now().Add(time.Minute)
	for i := range devices {
		devices[i].table = heartbeat.NewTable(w.Log().Mesh())
		chance := fault.Rand(uint64(i))
		late := func(at time.Time) time.Time { return at.Add(time.Duration(chance.Int64N(int64(period / 4)))) }
		running.Go(func() {
			for n := 0; n < flaps && i < atSite; n++ {
				down := began.Add(time.Duration(n) * period)
				up, end := context.WithDeadline(ctx, late(down))
				p.connect(up, i, &devices[i])
				end()
				retry.Pause(ctx, time.Until(late(down.Add(period/2))))
			}
			if i != dead {
				p.connect(ctx, i, &devices[i])
			}
		})
	}
	time.Sleep(time.Until(began) - time.Second)
	laptop.messages.Store(0)
	laptop.rows.Store(0)
	for i := range devices {
		devices[i].messages.Store(0)
	}
	time.Sleep(time.Duration(flaps)*period + time.Minute)

	for i := range devices {
		neighbour := &devices[i|1]
		if s := laptop.table.Get(machineID(i)); s.Online != (i != dead) || s.Online != neighbour.table.Get(machineID(i)).Online {
			t.Fatalf("machine %d ends as %+v on the laptop, and %+v in its pool", i, s, neighbour.table.Get(machineID(i)))
		}
		if sent := devices[i].messages.Load(); i >= atSite && (sent > 0 || table.Get(machineID(i)).Since.After(began)) {
			t.Fatalf("machine %d of another site was sent %d messages, and is %+v", i, sent, table.Get(machineID(i)))
		}
	}
	most := 2 * flaps * atSite
	if period*3/4 < 10*time.Second { // no outage outlasts the grace for connecting again
		most = 1
	}
	if rows := laptop.rows.Load(); rows > int64(most) {
		t.Errorf("the laptop was sent %d changes, want at most %d", rows, most)
	}
	if sent := laptop.messages.Load(); sent > int64(time.Since(began)/(100*time.Millisecond)) {
		t.Errorf("the laptop was sent %d messages, more than ten a second", sent)
	}
	fault.Figure("machines", machines)
	fault.Figure("flaps", flaps)
	fault.Figure("laptop_changes", laptop.rows.Load())
	fault.Figure("laptop_messages", laptop.messages.Load())
}
