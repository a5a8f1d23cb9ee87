package gossip

import (
	"net"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"

	"warren/mesh/identity"
)

// Power is what a member says about its sleep or reboot, as bits. Zero is awake.
type Power uint8

const (
	// Suspending means that it is about to stop. It counts as offline at once.
	Suspending Power = 1 << iota
	// Standby means that it may stop without further notice. It counts as online for
	// as long as it answers.
	Standby
	// Server is set beside either by a machine that is no desk or laptop.
	Server
	// Stranded is no sleep: a member of a small pool reaches no controller.
	Stranded
	// Rebooting means that a job has ordered its reboot. It counts as online for as long
	// as it answers.
	Rebooting
)

// announcementHold is how long older metadata cannot replace the announcement of a reboot, even if
// the member itself sends it. The library goes on sending a queued refutation after an update.
const announcementHold = 10 * time.Second

// Asleep tells whether the member is offline and has announced that.
func (m Member) Asleep() bool { return !m.Online && m.Power&(Suspending|Standby) != 0 }

// Rebooting reports whether the member is offline and has announced a reboot.
func (m Member) Rebooting() bool { return !m.Online && m.Power&Rebooting != 0 }

// AnnouncedAbsence reports whether the member is offline and has said why.
func (m Member) AnnouncedAbsence() bool { return m.Asleep() || m.Rebooting() }

// shown is the peer as the picture has it.
func (p *peer) shown() Member {
	m := p.Member
	if time.Now().Before(p.graceEnds) {
		m.Online = true
		m.Since = p.upSince
	}
	if m.Power&Suspending != 0 && !m.Since.IsZero() {
		m.Online = false
		if !p.powered.IsZero() {
			m.Since = p.powered
		}
	} else if m.Online && p.powered.After(m.Since) {
		m.Since = p.powered
	}
	return m
}

// SetPower tells the others about this machine's sleep. The network may be gone a
// moment later, so controllers are told directly. It returns when each of them that
// is online has answered, after a second at most.
func (p *Pool) SetPower(power Power) {
	if was := p.power.Swap(uint32(power)); Power(was) == power {
		return
	}
	list := p.list.Load()
	if list == nil { // Run may have signed its first metadata already
		signal(p.renew)
		return
	}
	p.speak(list)
	packet := p.metaPacket(p.peers.self, p.peers.ownMeta())
	var told sync.WaitGroup
	defer told.Wait()
	for _, m := range p.peers.all() {
		if quiet, _ := p.peers.isQuiet(m.ID); quiet || !m.Online || m.Roles&Controller == 0 {
			continue
		}
		told.Go(func() {
			for range 2 {
				p.transport.Load().send(m.ID, packet)
				if _, err := list.Ping(m.ID.String(), net.UDPAddrFromAddrPort(p.guard.addrPort(m.ID))); err == nil {
					return
				}
			}
		})
	}
}

// metaPacket carries a member's metadata. Incarnation 0 is no news to the library; the guard keeps
// the metadata all the same.
func (p *Pool) metaPacket(id identity.NodeID, metadata []byte) []byte {
	return append(p.guard.labelled(), p.guard.packAlive(id, 0, metadata, []byte{1, protocol, protocol, states, states, states})...)
}

// speak signs new metadata and hands it to the library.
func (p *Pool) speak(list *memberlist.Memberlist) {
	p.speaking.Lock()
	defer p.speaking.Unlock()
	// The library waits until the news has gone out; nothing here depends on that.
	_ = list.UpdateNode(time.Millisecond)
}

// Metadata is what this machine has signed last of itself; nil before Run. Read only.
func (p *Pool) Metadata() []byte { return p.peers.ownMeta() }

// Sign makes the Metadata of a member that runs no Pool.
func Sign(key identity.NodeKey, mesh identity.MeshID, counter uint64, power Power) []byte {
	return seal(key, mesh, meta{Told: Told{Power: power}, counter: counter})
}

// Glance decodes Metadata without checking its signature, which Verify does.
func Glance(metadata []byte) (Absentee, bool) {
	m, _, err := decodeMeta(metadata)
	return Absentee{Member{ID: m.node, Told: m.Told}, metadata, m.counter}, err == nil
}

// Verify tells whether the member that Metadata speaks of has signed it for a mesh.
func Verify(mesh identity.MeshID, metadata []byte) bool {
	_, err := openMeta(mesh, metadata)
	return err == nil
}

func (t *peerTable) ownMeta() []byte {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.me.raw
}

// Absentee is a peer that is offline, and what it has last said of itself.
type Absentee struct {
	Member
	// Metadata is signed by the peer, and read only. It is nil, and Counter is 0, where
	// nothing was heard of it.
	Metadata []byte
	// Counter rises with each of the peer's metadata.
	Counter uint64
}

// Absent lists the peers that are offline, in no order.
func (p *Pool) Absent() (out []Absentee) {
	p.peers.mu.Lock()
	defer p.peers.mu.Unlock()
	for _, peer := range p.peers.peers {
		if m := peer.shown(); !m.Online {
			out = append(out, Absentee{m, peer.raw, peer.counter})
		}
	}
	return out
}

// Recall takes in the Metadata of an Absentee, from the disk or from another member:
// the library soon forgets the dead, so whoever starts later would not know who sleeps.
// It is ignored unless a peer has signed it, that peer is offline, and it is newer than
// what is held.
func (p *Pool) Recall(metadata []byte) {
	if m, _, err := decodeMeta(metadata); err == nil && m.node != p.peers.self && !p.peers.isOnline(m.node) {
		_ = p.peers.vouch(identity.NodeID{}, m.node, metadata, 0)
	}
}
