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

// watchClones detects clones: two machines that run with the same key, as after copying a disk.
// Every machine signs statements of its endpoints, each with a rising counter that is derived from
// the time and also encodes the ID of the signing process, its run. Clones show as statements of
// one key from competing runs.
//
// Technicians' machines and controllers check all keys; other machines check only their own.
func (m *member) watchClones(ctx context.Context) error {
	facts := m.view.Facts()
	self := m.key.ID()
	wait := minReannounceDelay
	atStart, _ := facts.Endpoints(self) // made by an earlier run of this very node
	technician, hasTechnician := m.view.Now().Log.TechnicianOfNode(self)
	isTechnician := hasTechnician && !technician.Revoked
	isController := m.cluster != nil
	watchAll := isTechnician || isController

	var seenVersion uint64
	ignoredOnce := false
	var reannounceTimer <-chan time.Time
	for {
		changed := facts.Watch()
		statements, version := facts.Since(seenVersion)
		seenVersion = version
		for _, s := range statements {
			if identity.Type(s.GetType()) != identity.TypeEndpoints {
				continue
			}
			id := identity.NodeIDOf(s.GetSignatures()[0].GetKey()) // the statement has been verified
			endpoints, ok := facts.Endpoints(id)
			isWatched := id == self || watchAll
			if !ok || !isWatched {
				continue
			}

			// Has another process signed with this machine's key since this one started?
			isFromOtherRun := id == self && endpoints.Counter > atStart.Counter && clone.RunOf(endpoints.Counter) != m.runID

			// After a restore, an own statement from a time when the clock was ahead comes back
			// once, and is ignored. A real clone would send more.
			if isFromOtherRun && !ignoredOnce && endpoints.Counter > m.runID.Counter(0, time.Now().Add(time.Minute)) {
				ignoredOnce = true
			} else {
				m.clones.See(endpoints, time.Now()) // collects the evidence for cloneProblems
			}

			// Announce this machine's endpoints again, since the clone's have replaced them.
			if isFromOtherRun && reannounceTimer == nil {
				reannounceTimer = time.After(retry.Jitter(wait))
				wait = min(2*wait, maxReannounceDelay)
			}
		}

		select {
		case <-ctx.Done():
			return nil
		case <-changed:
		case <-reannounceTimer:
			reannounceTimer = nil
			m.announceAgain()
		}
	}
}

// cloneProblems returns a problem for each pair of clones, with the addresses of both machines.
func (m *member) cloneProblems() (out []problem.Problem) {
	log := m.view.Now().Log
	for _, pair := range m.clones.Pairs(time.Now()) {
		d, ok := log.Device(pair.Node)
		if !ok || d.Revoked {
			continue
		}

		target := d.Name
		if pair.Node == m.key.ID() {
			target = problem.Here
		}
		one := describeAddress(pair.Here)
		other := describeAddress(pair.There)
		out = append(out, problem.Problem{
			Code: problem.Copied, Severity: problem.Critical, Target: target, Since: pair.Since,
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
