package presence

import (
	"time"

	"warren/consensus/trust"
	"warren/mesh/gossip"
	"warren/mesh/identity"
)

// How a machine is, as seen from here. What was not seen is none of the first
// two.
const (
	StateOnline   = "online"
	StateOffline  = "offline"   // it was asked, and is silent
	StateNoAccess = "no-access" // policy does not let this node meet it
	StateNotAsked = "not-asked" // nobody has asked since this node started
	StateUnknown  = "unknown"   // this node reaches nobody, so silence says nothing
	StateRevoked  = "revoked"   // it is no member any more
	StateExpired  = "expired"   // its time is up, or its record was not renewed
)

// Sight is what this node knows of the others at one moment, without asking.
type Sight struct {
	tracker *Tracker
	heard   map[identity.NodeID]gossip.Member
	// meets are the machines that policy lets this one meet; true where they have
	// been up, so that there is something to ask.
	meets map[identity.NodeID]bool
	// alone tells that none of several machines was heard of.
	alone bool
	// pooled tells that presence is the controllers' word, which may be missing.
	pooled  bool
	clients ClientReports
}

// Sight gives what is known just now, and asks nobody.
func (t *Tracker) Sight() Sight {
	now := t.cfg.Plan()
	s := Sight{tracker: t, heard: t.Heard(), clients: t.clients.last(), meets: make(map[identity.NodeID]bool, len(now.Mesh.Peers)+len(now.Silent))}
	s.alone = len(now.Mesh.Peers) > 1
	s.pooled = now.Pool != nil
	for _, p := range now.Mesh.Peers {
		s.meets[p.ID] = true
		last, _ := t.Last(p.ID)
		s.alone = s.alone && !s.heard[p.ID].Online && !last.Online
	}
	for _, id := range now.Silent {
		s.meets[id] = false
	}
	return s
}

// Alone tells that none of several machines was heard of, so that silence says nothing.
func (s Sight) Alone() bool { return s.alone }

// Meets tells that the policy lets this machine meet another, or that it is this one.
func (s Sight) Meets(id identity.NodeID) bool {
	_, meets := s.meets[id]
	return meets || id == s.tracker.cfg.Self
}

// Heard is what gossip knows of a machine.
func (s Sight) Heard(id identity.NodeID) gossip.Member { return s.heard[id] }

// Handshake is when the gateway of a stock WireGuard client last heard of it, in Unix seconds. It
// is 0 where the gateway has not said so.
func (s Sight) Handshake(id identity.NodeID) int64 { return s.clients[id].GetLastHandshake() }

// Online tells that d is up.
func (s Sight) Online(d trust.Device) bool {
	return (s.heard[d.ID].Online || s.clients[d.ID].GetConnected() || d.ID == s.tracker.cfg.Self) && !d.Revoked && !d.Ended(time.Now()) && !d.Expired(time.Now())
}

// Asleep tells that d has announced its sleep.
func (s Sight) Asleep(d trust.Device) bool {
	return s.heard[d.ID].Asleep() && !d.Revoked
}

// State is one of the constants above.
func (s Sight) State(d trust.Device) string {
	asks, meets := s.meets[d.ID]
	_, asked := s.tracker.Last(d.ID)
	switch {
	case d.Revoked:
		return StateRevoked
	case d.Ended(time.Now()), d.Expired(time.Now()):
		return StateExpired
	case s.Online(d):
		return StateOnline
	case d.Client != nil:
		return s.clientState(d)
	case !meets:
		return StateNoAccess
	case s.heard[d.ID].Asleep():
		return StateOffline
	case s.alone, s.pooled && asks && s.heard[d.ID].Since.IsZero():
		return StateUnknown
	case asks && !asked && s.heard[d.ID].Since.IsZero():
		return StateNotAsked
	}
	return StateOffline
}
