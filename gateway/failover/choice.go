package failover

import (
	"slices"
	"time"

	gatewayv1 "warren/api/warren/gateway/v1"
	"warren/mesh/identity"
)

// The bounds of the hold time: how long a preferred gateway must answer steadily before it gets a
// network back.
const (
	minHold = 15 * time.Second
	maxHold = 8 * time.Minute
)

// reachSilent is the reach of a gateway that does not answer. It ranks below every reach that a
// gateway can report.
const reachSilent gatewayv1.Reach = -1

// candidate is what is known of one gateway for one network.
type candidate struct {
	id identity.NodeID
	reportedReach
	// pending is true while the gateway still has time to give its first answer.
	pending bool
	// online is true if the gateway answers now and has done so for a while. That shows that
	// another gateway's silence is not caused by this machine's own link failing or coming back.
	online bool
}

func (c candidate) reachesNetwork() bool { return c.reach >= gatewayv1.Reach_REACH_QUIET }

// mayReplace reports whether c, which reports a better reach than current, has done so reliably
// enough to take over.
func (c candidate) mayReplace(current candidate, now time.Time) bool {
	switch current.reach {
	case reachSilent:
		return c.online
	case gatewayv1.Reach_REACH_QUIET:
		// Either gateway may be the first to notice a host that wakes up, so a short lead means
		// nothing.
		return now.Sub(c.since) >= silenceTimeout
	default:
		return true
	}
}

// choice records which gateway gets one network's packets.
type choice struct {
	gateway               identity.NodeID
	lastUsed, lastChanged time.Time
	// holdTime is how long a preferred gateway must be steady before it gets the network back.
	holdTime time.Duration
}

// chooseGateway returns the gateway to use now, and remembers it. The candidates are in the order
// of preference.
func (c *choice) chooseGateway(candidates []candidate, now time.Time) identity.NodeID {
	// If no gateway has been chosen yet, or the chosen one is gone, start from the most preferred.
	currentIndex := max(0, slices.IndexFunc(candidates, func(g candidate) bool { return g.id == c.gateway }))
	current := candidates[currentIndex]
	c.gateway = current.id
	if current.pending {
		return c.gateway
	}

	// Fail over to a gateway that reaches the network better.
	best := current
	for _, g := range candidates {
		if g.reach > best.reach && g.mayReplace(current, now) {
			best = g
		}
	}
	if best.id != current.id {
		// Each fail-over doubles the hold time, but after a long calm it starts again from minHold.
		if now.Sub(c.lastChanged) > maxHold {
			c.holdTime = 0
		}
		c.gateway = best.id
		c.lastChanged = now
		c.holdTime = min(max(2*c.holdTime, minHold), maxHold)
		return c.gateway
	}

	// Fail back to a preferred gateway that has been steady for the hold time.
	for _, g := range candidates[:currentIndex] {
		isAsGood := g.reachesNetwork() && g.online && g.reach >= current.reach
		if isAsGood && now.Sub(g.since) >= max(c.holdTime, minHold) {
			c.gateway = g.id
			c.lastChanged = now
			break
		}
	}

	return c.gateway
}
