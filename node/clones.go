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
	// repeatSoon is how long after another's statement in this machine's name it
	// repeats its own, repeatLate where that went on for a while.
	repeatSoon = time.Second
	repeatLate = 5 * time.Minute
)

// watchClones looks for machines that run with each other's keys: technicians
// and controllers for any, other machines for their own.
func (m *member) watchClones(ctx context.Context) error {
	facts := m.view.Facts()
	own := m.key.ID()
	wait := repeatSoon
	start, _ := facts.Endpoints(own) // made by an earlier run of this very node
	technician, works := m.view.Now().Log.TechnicianOfNode(own)
	all := works && !technician.Revoked || m.cluster != nil
	var seen uint64
	excused := false
	var repeat <-chan time.Time
	for {
		changed := facts.Watch()
		statements, now := facts.Since(seen)
		seen = now
		for _, s := range statements {
			if identity.Type(s.GetType()) != identity.TypeEndpoints {
				continue
			}
			id := identity.NodeIDOf(s.GetSignatures()[0].GetKey()) // it is verified
			e, ok := facts.Endpoints(id)
			if !ok || id != own && !all {
				continue
			}
			foreign := id == own && e.Counter > start.Counter && clone.RunOf(e.Counter) != m.run
			// After a restore, a statement from when the clock was ahead comes back once. A copy would repeat it.
			if foreign && !excused && e.Counter > m.run.Counter(0, time.Now().Add(time.Minute)) {
				excused = true
			} else {
				m.clones.See(e, time.Now())
			}
			if foreign && repeat == nil {
				repeat = time.After(retry.Jitter(wait))
				wait = min(2*wait, repeatLate)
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

// cloneProblems name both machines of each pair.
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
		one := placeOf(p.Here)
		other := placeOf(p.There)
		out = append(out, problem.Problem{
			Code: problem.Copied, Severity: problem.Critical, Target: target, Since: p.Since,
			Summary: fmt.Sprintf("two machines run as %s, at %s and at %s: one is a copy of the other, and sessions reach either of them", d.Name, one, other),
			Hint:    "warren leave --local on the copy, then join it with a new link",
			Args:    []string{d.Name, one, other},
		})
	}
	return out
}

func placeOf(addresses []netip.AddrPort) string {
	if len(addresses) == 0 {
		return "an unknown address"
	}
	return addresses[0].String()
}
