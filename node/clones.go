package node

import (
	"context"
	"fmt"
	"net/netip"
	"time"

	"warren/internal/retry"
	"warren/mesh/identity"
	"warren/node/clone"
	"warren/node/problem"
)

const (
	// When a clone announces endpoints in this machine's name, this machine announces its own
	// again. The delay doubles each time, from minReannounceDelay to maxReannounceDelay.
	minReannounceDelay = time.Second
	maxReannounceDelay = 5 * time.Minute
)

// watchClones looks in the endpoint statements for two machines that run with the same key.
// Technicians' machines and controllers check all keys; other machines check only their own.
func (m *member) watchClones(ctx context.Context) error {
	facts := m.view.Facts()
	own := m.key.ID()
	wait := minReannounceDelay
	start, _ := facts.Endpoints(own) // made by an earlier run of this very node
	technician, hasTechnician := m.view.Now().Log.TechnicianOfNode(own)
	isTechnician := hasTechnician && !technician.Revoked
	watchAll := isTechnician || m.cluster != nil

	var seen uint64
	ignoredOnce := false
	var repeat <-chan time.Time
	for {
		changed := facts.Watch()
		statements, version := facts.Since(seen)
		seen = version
		for _, s := range statements {
			if identity.Type(s.GetType()) != identity.TypeEndpoints {
				continue
			}
			id := identity.NodeIDOf(s.GetSignatures()[0].GetKey()) // the statement has been verified
			e, ok := facts.Endpoints(id)
			isWatched := id == own || watchAll
			if !ok || !isWatched {
				continue
			}

			foreign := id == own && e.Counter > start.Counter && clone.RunOf(e.Counter) != m.runID
			// After a restore, an own statement from a time when the clock was ahead comes back
			// once, and is ignored. A real clone would send more.
			if foreign && !ignoredOnce && e.Counter > m.runID.Counter(0, time.Now().Add(time.Minute)) {
				ignoredOnce = true
			} else {
				m.clones.See(e, time.Now())
			}
			if foreign && repeat == nil {
				repeat = time.After(retry.Jitter(wait))
				wait = min(2*wait, maxReannounceDelay)
			}
		}

		select {
		case <-ctx.Done():
			return nil
		case <-changed:
		case <-repeat:
			repeat = nil
			m.announceAgain()
		}
	}
}

// cloneProblems returns a problem for each pair of clones, with the addresses of both machines.
func (m *member) cloneProblems() (out []problem.Problem) {
	log := m.view.Now().Log
	for _, p := range m.clones.Pairs(time.Now()) {
		d, ok := log.Device(p.Node)
		if !ok || d.Revoked {
			continue
		}

		target := d.Name
		if p.Node == m.key.ID() {
			target = problem.Here
		}
		one := describeAddress(p.Here)
		other := describeAddress(p.There)
		out = append(out, problem.Problem{
			Code: problem.Copied, Severity: problem.Critical, Target: target, Since: p.Since,
			Summary: fmt.Sprintf("two machines run as %s, at %s and at %s: one is a copy of the other, and sessions reach either of them", d.Name, one, other),
			Hint:    "warren leave --local on the copy, then join it with a new link",
			Args:    []string{d.Name, one, other},
		})
	}
	return out
}

func describeAddress(addresses []netip.AddrPort) string {
	if len(addresses) == 0 {
		return "an unknown address"
	}
	return addresses[0].String()
}
