package polling

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	agentlessv1 "warren/api/warren/agentless/v1"
	"warren/internal/testing/waittest"
	"warren/mesh/identity"
)

// TestPollersThatHearEachOtherNeverBothPoll delivers heartbeats late, twice and out of order,
// while pollers get the source at different times, restart, and lose and regain the ability to poll.
func TestPollersThatHearEachOtherNeverBothPoll(t *testing.T) {
	ids := []identity.NodeID{{1}, {2}, {3}}
	type letter struct {
		from, to int
		beat     *agentlessv1.Heartbeat
	}
	for seed := range waittest.Rounds[uint64](100, 2000) {
		r, now := rand.New(rand.NewPCG(seed, 0)), time.Unix(1e9, 0)
		var (
			all     [3]*leases
			polling [3]bool
			mail    []letter
		)
		// The source "other" keeps them in touch.
		give := func(i int, has, able bool) {
			sources := map[string]candidacy{"other": {pollers: ids, able: true}}
			if has {
				sources["printer"] = candidacy{pollers: ids, able: able}
			}
			all[i].setSources(sources, now)
		}
		settle := func(i int) {
			polling[i] = all[i].advanceAll(now).held["printer"]
			all[i].publishChanges()
			if n := len(slices.DeleteFunc(slices.Clone(polling[:]), func(p bool) bool { return !p })); n > 1 {
				t.Fatalf("seed %d: %v poll", seed, polling)
			}
		}
		round := func() {
			now = now.Add(heartbeatInterval)
			for from := range all {
				for to := range all {
					if from != to {
						all[to].recordHeartbeat(ids[from], all[from].heartbeatFor(ids[to]), now)
					}
				}
				settle(from)
			}
		}
		for i := range all {
			all[i] = newLeases(ids[i])
			give(i, false, false)
		}
		for range 400 {
			i := r.IntN(3)
			j := r.IntN(3)
			n := r.IntN(100)
			switch {
			case n < 1:
				all[i], polling[i] = newLeases(ids[i]), false
				mail = slices.DeleteFunc(mail, func(l letter) bool { return l.from == i })
				give(i, true, true)
				round()
			case n < 6:
				give(i, true, r.IntN(3) > 0)
				settle(i)
			case n < 12:
				round()
			case n < 40:
				settle(i)
			case n < 70 && i != j:
				mail = append(mail, letter{i, j, all[i].heartbeatFor(ids[j])})
			case len(mail) > 0:
				l := mail[r.IntN(len(mail))]
				all[l.to].recordHeartbeat(ids[l.from], l.beat, now)
			}
		}
		best := 0
		for i := range all {
			give(i, true, true)
			if bytes.Compare(rendezvousHash("printer", ids[i]), rendezvousHash("printer", ids[best])) > 0 {
				best = i
			}
		}
		for range 25 {
			round()
		}
		if !polling[best] {
			t.Fatalf("seed %d: in the end %v poll, and not number %d", seed, polling, best)
		}
	}
}

func TestSourcesAreSharedAndAQuietHeartbeatNamesNone(t *testing.T) {
	ids, now := []identity.NodeID{{1}, {2}}, time.Unix(1e9, 0)
	sources := map[string]candidacy{}
	for i := range 1000 {
		sources[fmt.Sprint("source-", i)] = candidacy{pollers: ids, able: true}
	}
	pair, held := []*leases{newLeases(ids[0]), newLeases(ids[1])}, [2]int{}
	for _, l := range pair {
		l.setSources(sources, now)
	}
	for range 5 {
		for i, l := range pair {
			held[i] = len(l.advanceAll(now).held)
			l.publishChanges()
			pair[1-i].recordHeartbeat(ids[i], l.heartbeatFor(ids[1-i]), now)
		}
	}
	if held[0]+held[1] != len(sources) || min(held[0], held[1]) < 400 {
		t.Errorf("they hold %v", held)
	}
	if beat := pair[0].heartbeatFor(ids[1]); beat.GetLeases() != nil || pair[1].recordHeartbeat(ids[0], beat, now.Add(heartbeatInterval)) {
		t.Errorf("a heartbeat without news has %d sources, or counts as news", len(beat.GetLeases().GetSources()))
	}

	// One that was stopped for a minute does not take the other for dead.
	pair[0].advanceAll(now)
	if n := len(pair[0].advanceAll(now.Add(time.Minute)).held); n != held[0] {
		t.Errorf("after a stall it holds %d, and held %d", n, held[0])
	}
}
