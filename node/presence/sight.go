package presence

import (
	"time"

	"warren/consensus/trust"
	"warren/mesh/gossip"
	"warren/mesh/identity"
)

// The states of a machine as this node sees it. Without evidence, a machine is neither online nor
// offline.
const (
	StateOnline   = "online"
	StateOffline  = "offline"   // it was pinged, and did not answer
	StateNoAccess = "no-access" // the policy does not let this node connect to it
	StateNotAsked = "not-asked" // it has not been pinged since this node started
	StateUnknown  = "unknown"   // this node reaches nobody, so silence proves nothing
	StateRevoked  = "revoked"   // it is no longer a member
	StateExpired  = "expired"   // its time is up, or its record was not renewed
)

// Sight is a snapshot of what this node knows about which other machines are online. It combines
// gossip, the results of earlier pings, and gateways' reports about their stock WireGuard clients.
type Sight struct {
	tracker *Tracker
	gossip  map[identity.NodeID]gossip.Member
	// allowedPeers has a key for each machine that the policy lets this machine connect to. The
	// value is true if the machine has ever been up, so that it can be pinged.
	allowedPeers map[identity.NodeID]bool
	// alone is true if this node has several peers, and none of them appears online.
	alone bool
	// isLargeMesh is true in a large mesh, in which presence comes from the controllers and may be
	// missing.
	isLargeMesh bool
	clients     ClientReports
}

// Sight returns a snapshot of the current presence. It sends no requests.
func (t *Tracker) Sight() Sight {
	currentPlan := t.cfg.Plan() // lists the peers that the policy allows
	neverUp := currentPlan.Silent
	s := Sight{
		tracker:      t,
		gossip:       t.Heard(),
		clients:      t.clients.lastReports(),
		allowedPeers: make(map[identity.NodeID]bool, len(currentPlan.Mesh.Peers)+len(neverUp)),
	}
	s.alone = len(currentPlan.Mesh.Peers) > 1
	s.isLargeMesh = currentPlan.Pool != nil

	for _, p := range currentPlan.Mesh.Peers {
		s.allowedPeers[p.ID] = true
		lastPing, _ := t.Last(p.ID)
		s.alone = s.alone && !s.gossip[p.ID].Online && !lastPing.Online
	}
	for _, id := range neverUp {
		s.allowedPeers[id] = false
	}
	return s
}

// Alone reports whether none of this node's several peers appears online, so that a machine's
// silence proves nothing.
func (s Sight) Alone() bool { return s.alone }

// Meets reports whether id is this machine, or a machine that the policy lets it connect to.
func (s Sight) Meets(id identity.NodeID) bool {
	_, allowed := s.allowedPeers[id]
	return allowed || id == s.tracker.cfg.Self
}

// Heard returns a machine's gossip state.
func (s Sight) Heard(id identity.NodeID) gossip.Member { return s.gossip[id] }

// Handshake returns when a stock WireGuard client last made a handshake with its gateway, in Unix
// seconds. It returns 0 if the gateway has not reported one.
func (s Sight) Handshake(id identity.NodeID) int64 { return s.clients[id].GetLastHandshake() }

// Online reports whether d is up and is still a member.
func (s Sight) Online(d trust.Device) bool {
	isUp := s.gossip[d.ID].Online || s.clients[d.ID].GetConnected() || d.ID == s.tracker.cfg.Self
	if !isUp || d.Revoked {
		return false
	}
	return !isMembershipOver(d)
}

// isMembershipOver reports whether d was removed or has reached a fixed end (Ended), or was not
// renewed in time (Expired).
func isMembershipOver(d trust.Device) bool {
	return d.Ended(time.Now()) || d.Expired(time.Now())
}

// Asleep reports whether d has announced that it is going to sleep.
func (s Sight) Asleep(d trust.Device) bool {
	return s.gossip[d.ID].Asleep() && !d.Revoked
}

// State returns the State constant that describes d.
func (s Sight) State(d trust.Device) string {
	pingable, allowed := s.allowedPeers[d.ID]
	_, pinged := s.tracker.Last(d.ID)
	hasNoGossip := s.gossip[d.ID].Since.IsZero()
	isStockClient := d.Client != nil

	switch {
	case d.Revoked:
		return StateRevoked
	case isMembershipOver(d):
		return StateExpired
	case s.Online(d):
		return StateOnline
	case isStockClient:
		return s.clientState(d)
	case !allowed:
		return StateNoAccess
	case s.gossip[d.ID].Asleep():
		return StateOffline
	case s.alone, s.isLargeMesh && pingable && hasNoGossip:
		return StateUnknown
	case pingable && !pinged && hasNoGossip:
		return StateNotAsked
	}
	return StateOffline
}
