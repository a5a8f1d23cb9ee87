package reach

import (
	"context"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	gatewayv1 "warren/api/warren/gateway/v1"
	"warren/gateway"
)

const (
	lost  = gatewayv1.Reach_REACH_LOST
	quiet = gatewayv1.Reach_REACH_QUIET
	good  = gatewayv1.Reach_REACH_GOOD
)

var office = netip.MustParsePrefix("192.168.1.0/24")

func hosts(numbers ...byte) (out []netip.Addr) {
	for _, n := range numbers {
		out = append(out, netip.AddrFrom4([4]byte{192, 168, 1, n}))
	}
	return out
}

// step is a state of the network, and what has to be said of it three seconds later.
type step struct {
	link              Cause
	alive, neighbours []netip.Addr
	reach             gatewayv1.Reach
	cause             Cause
}

type fakeSystem struct {
	now           atomic.Pointer[step]
	reads, probes atomic.Int64
}

func (f *fakeSystem) Neighbours() []netip.Addr { return f.now.Load().neighbours }

func (f *fakeSystem) Routes() ([]Route, error) {
	f.reads.Add(1)
	if link := f.now.Load().link; link != NoRoute {
		return []Route{{office, link == ""}}, nil
	}
	return nil, nil
}

func (f *fakeSystem) Answers(ctx context.Context, a netip.Addr) bool {
	f.probes.Add(1)
	if slices.Contains(f.now.Load().alive, a) {
		return true
	}
	<-ctx.Done()
	return false
}

func start(t *testing.T, loopback bool) (*Monitor, *fakeSystem) {
	t.Helper()
	f := &fakeSystem{}
	f.now.Store(&step{})
	m := New(Config{System: f, Loopback: loopback})
	var wg sync.WaitGroup
	wg.Go(func() { _ = m.Run(t.Context()) })
	t.Cleanup(wg.Wait)
	return m, f
}

func TestVerdicts(t *testing.T) {
	for name, c := range map[string]struct {
		probes, adopted []netip.Addr
		steps           []step
	}{
		"empty LAN": {steps: []step{
			{reach: good}, {link: NoCarrier, reach: lost, cause: NoCarrier}, {link: NoRoute, reach: lost, cause: NoRoute}, {reach: good},
		}},
		"probes": {probes: hosts(1, 2), adopted: hosts(3), steps: []step{
			{alive: hosts(1), reach: good},
			{alive: hosts(2), link: NoRoute, reach: good},
			{alive: hosts(3), reach: lost, cause: NoAnswer},
			{alive: hosts(1), link: NoCarrier, reach: lost, cause: NoCarrier},
			{alive: hosts(1), reach: good},
		}},
		"adopted hosts sleep": {adopted: hosts(1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12), steps: []step{
			{reach: quiet}, {alive: hosts(12), reach: good}, {alive: hosts(12), link: NoRoute, reach: lost, cause: NoRoute},
		}},
		"dead switch": {steps: []step{
			{neighbours: hosts(5), reach: good}, // it has a firewall
			{neighbours: hosts(5, 6), alive: hosts(6), reach: good},
			{reach: quiet},
			{alive: hosts(6), reach: good},
		}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m, f := start(t, false)
				m.RecordDemand()
				for i, s := range c.steps {
					m.Apply([]gateway.Route{{Prefix: office, Probes: c.probes, Hosts: c.adopted}})
					synctest.Wait()
					f.now.Store(&s)
					time.Sleep(3 * time.Second)
					if got := m.Results()[0]; got.Reach != s.reach || got.Cause != s.cause {
						t.Errorf("step %d: %v %q, want %v %q", i, got.Reach, got.Cause, s.reach, s.cause)
					}
				}
			})
		})
	}
}

func TestOneLostProbeIsNoSilence(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, f := start(t, false)
		synctest.Wait()
		m.Apply([]gateway.Route{{Prefix: office, Probes: hosts(1)}})
		time.Sleep(900 * time.Millisecond)
		if got := m.Results()[0]; got.Reach != good || f.probes.Load() != 1 {
			t.Errorf("%v after %d probes", got.Reach, f.probes.Load())
		}
	})
}

func TestProbesOnlyWhatIsNeeded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, f := start(t, false)
		f.now.Store(&step{alive: hosts(1, 2), neighbours: []netip.Addr{netip.MustParseAddr("10.0.0.1")}})
		time.Sleep(time.Hour)
		if f.reads.Load() != 0 {
			t.Error("reads the routing table without routes")
		}
		m.Apply([]gateway.Route{{Prefix: office, Hosts: hosts(1, 2)}})
		time.Sleep(time.Minute + time.Millisecond)
		if f.probes.Load() != 0 {
			t.Error("probes although nobody asked")
		}
		m.RecordDemand()
		time.Sleep(time.Hour)
		if f.probes.Load() != 60 {
			t.Errorf("%d probes, want one a second for a minute", f.probes.Load())
		}
	})
}

func TestLoopbackStaysOnTheMachine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, f := start(t, true)
		m.Apply([]gateway.Route{{Prefix: office, Probes: hosts(1)}, {Prefix: netip.MustParsePrefix("127.9.0.0/24")}})
		time.Sleep(time.Minute)
		if got := m.Results(); got[0].Cause != Loopback || got[1].Reach != good || f.probes.Load()+f.reads.Load() != 0 {
			t.Errorf("%v after %d probes", got, f.probes.Load())
		}
	})
}

func TestLookUp(t *testing.T) {
	route := func(to string, carrier bool) Route { return Route{netip.MustParsePrefix(to), carrier} }
	for _, c := range []struct {
		table []Route
		want  Cause
	}{
		{[]Route{route("0.0.0.0/0", true), route("128.0.0.0/1", true), route("10.0.0.0/8", true)}, NoRoute},
		{[]Route{route("192.168.0.0/16", true)}, ""},
		{[]Route{route("192.168.1.128/25", true)}, ""},
		{[]Route{route("192.168.0.0/16", true), {office, false}, route("192.168.1.1/32", true)}, NoCarrier},
		{[]Route{{office, true}, {office, false}}, ""},
	} {
		for range 2 {
			slices.Reverse(c.table)
			if findRoutingFault(c.table, office) != c.want {
				t.Errorf("%v: %q, want %q", c.table, findRoutingFault(c.table, office), c.want)
			}
		}
	}
}
