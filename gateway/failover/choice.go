package failover

import (
	"slices"
	"time"

	gatewayv1 "warren/api/warren/gateway/v1"
	"warren/mesh/identity"
)

// How long an earlier gateway has to be steady to get a network back.
const (
	minHold = 15 * time.Second
	maxHold = 8 * time.Minute
)

// silent ranks below everything that a gateway can say.
const silent gatewayv1.Reach = -1

// candidate is what is known of one gateway for one network.
type candidate struct {
	id identity.NodeID
	stated
	// pending: it still has time for its first answer.
	pending bool
	// online: it answers now, and has for a while. That shows that the silence of
	// another gateway is not this machine's own link failing, or coming back.
	online bool
}

func (c candidate) reaches() bool { return c.reach >= gatewayv1.Reach_REACH_QUIET }

// mayReplace reports whether c, which ranks higher, has really been doing better.
func (c candidate) mayReplace(current candidate, now time.Time) bool {
	switch current.reach {
	case silent:
		return c.online
	case gatewayv1.Reach_REACH_QUIET: // either may be the first to notice a host that wakes
		return now.Sub(c.since) >= silence
	default:
		return true
	}
}

// choice is where one network's packets go.
type choice struct {
	gateway       identity.NodeID
	used, changed time.Time
	hold          time.Duration
}

// update chooses among all, which are in the order of preference.
func (c *choice) update(all []candidate, now time.Time) identity.NodeID {
	at := max(0, slices.IndexFunc(all, func(g candidate) bool { return g.id == c.gateway }))
	current := all[at]
	c.gateway = current.id
	if current.pending {
		return c.gateway
	}
	best := current
	for _, g := range all {
		if g.reach > best.reach && g.mayReplace(current, now) {
			best = g
		}
	}
	if best.id != current.id {
		if now.Sub(c.changed) > maxHold {
			c.hold = 0
		}
		c.gateway = best.id
		c.changed = now
		c.hold = min(max(2*c.hold, minHold), maxHold)
		return c.gateway
	}
	for _, g := range all[:at] {
		isAsGood := g.reaches() && g.online && g.reach >= current.reach
		if isAsGood && now.Sub(g.since) >= max(c.hold, minHold) {
			c.gateway = g.id
			c.changed = now
			break
		}
	}
	return c.gateway
}
