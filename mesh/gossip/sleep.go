package gossip

import (
	"net"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"

	"warren/mesh/identity"
)

// Power is the set of flags with which a member announces its sleep or reboot. Zero means awake.
type Power uint8

const (
	// Suspending means that the member is about to sleep. It counts as offline at once.
	Suspending Power = 1 << iota
	// Standby means that the member may sleep without further notice. It counts as online while it
	// responds.
	Standby
	// Server accompanies Suspending or Standby on a machine that is not a desktop PC or laptop.
	Server
	// Stranded is unrelated to sleep. It means that a member of a small pool reaches no controller.
	Stranded
	// Rebooting means that a job has ordered the member to reboot. It counts as online while it
	// responds.
	Rebooting
)

// announcementHold is how long older metadata cannot replace the announcement of a reboot, even if
// the member itself sends it. memberlist keeps sending a queued refutation after an update.
const announcementHold = 10 * time.Second

// Asleep reports whether the member is offline and has announced sleep.
func (m Member) Asleep() bool { return !m.Online && m.Power&(Suspending|Standby) != 0 }

// Rebooting reports whether the member is offline and has announced a reboot.
func (m Member) Rebooting() bool { return !m.Online && m.Power&Rebooting != 0 }

// AnnouncedAbsence reports whether the member is offline and has said why.
func (m Member) AnnouncedAbsence() bool { return m.Asleep() || m.Rebooting() }

// displayedStatus returns the peer's status as users see it. The peer stays online during the grace
// period after a reported death, and goes offline as soon as it announces Suspending.
func (p *peer) displayedStatus() Member {
	m := p.Member
	if time.Now().Before(p.graceEnds) {
		m.Online = true
		m.Since = p.upSince
	}

	if m.Power&Suspending != 0 && !m.Since.IsZero() {
		m.Online = false
		if !p.suspendFlagAt.IsZero() {
			m.Since = p.suspendFlagAt
		}
	} else if m.Online && p.suspendFlagAt.After(m.Since) {
		m.Since = p.suspendFlagAt
	}
	return m
}

// SetPower announces this machine's power state. The network may be gone a moment later, so the
// controllers are told directly. It returns when each online controller has responded, or after a
// second at most.
func (p *Pool) SetPower(power Power) {
	if was := p.power.Swap(uint32(power)); Power(was) == power {
		return
	}

	list := p.list.Load()
	if list == nil { // Run may have signed its first metadata already
		trySignal(p.announceNow)
		return
	}

	p.publishMeta(list)
	packet := p.metaPacket(p.peers.self, p.peers.ownMeta())

	var sending sync.WaitGroup
	defer sending.Wait()
	for _, m := range p.peers.listMembers() {
		if quiet, _ := p.peers.isQuiet(m.ID); quiet || !m.Online || m.Roles&Controller == 0 {
			continue
		}

		sending.Go(func() {
			for range 2 {
				p.transport.Load().sendPacket(m.ID, packet)
				if _, err := list.Ping(m.ID.String(), net.UDPAddrFromAddrPort(p.guard.addrPort(m.ID))); err == nil {
					return
				}
			}
		})
	}
}

// metaPacket returns an alive message with a member's metadata. The receiver's memberlist ignores
// it because of its incarnation 0, but the guard in front of memberlist still stores the metadata.
func (p *Pool) metaPacket(id identity.NodeID, metadata []byte) []byte {
	return append(p.guard.labelPrefix(), p.guard.packAlive(id, 0, metadata, []byte{1, protocolVersion, protocolVersion, delegateVersion, delegateVersion, delegateVersion})...)
}

// publishMeta signs new metadata and hands it to memberlist.
func (p *Pool) publishMeta(list *memberlist.Memberlist) {
	p.publishMu.Lock()
	defer p.publishMu.Unlock()
	// memberlist waits until the update has been sent, but nothing here depends on that.
	_ = list.UpdateNode(time.Millisecond)
}

// Metadata returns this machine's latest signed metadata, or nil before Run. It must not be
// modified.
func (p *Pool) Metadata() []byte { return p.peers.ownMeta() }

// Sign returns signed metadata for a member that runs no Pool.
func Sign(key identity.NodeKey, mesh identity.MeshID, counter uint64, power Power) []byte {
	return signMeta(key, mesh, meta{Told: Told{Power: power}, counter: counter})
}

// Glance decodes metadata, and reports whether it is well formed. It does not check the signature;
// Verify does.
func Glance(metadata []byte) (Absentee, bool) {
	m, _, err := decodeMeta(metadata)
	return Absentee{Member{ID: m.node, Told: m.Told}, metadata, m.counter}, err == nil
}

// Verify reports whether the member that metadata describes has signed it for mesh.
func Verify(mesh identity.MeshID, metadata []byte) bool {
	_, err := openMeta(mesh, metadata)
	return err == nil
}

func (t *peerTable) ownMeta() []byte {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.local.raw
}

// Absentee is an offline peer with its latest metadata.
type Absentee struct {
	Member
	// Metadata is signed by the peer, and must not be modified. It is nil, and Counter is 0, if no
	// metadata has been received.
	Metadata []byte
	// Counter rises each time the peer signs metadata.
	Counter uint64
}

// Absent lists the peers that are offline, in no order.
func (p *Pool) Absent() (out []Absentee) {
	p.peers.mu.Lock()
	defer p.peers.mu.Unlock()
	for _, peer := range p.peers.peers {
		if m := peer.displayedStatus(); !m.Online {
			out = append(out, Absentee{m, peer.raw, peer.counter})
		}
	}
	return out
}

// Recall stores the metadata of an Absentee that comes from disk or from another member. memberlist
// soon forgets dead members, so a machine that starts later would otherwise not know which are
// asleep. The metadata is ignored unless an offline peer has signed it and it is newer than the
// stored metadata.
func (p *Pool) Recall(metadata []byte) {
	if m, _, err := decodeMeta(metadata); err == nil && m.node != p.peers.self && !p.peers.isOnline(m.node) {
		_ = p.peers.acceptAlive(identity.NodeID{}, m.node, metadata, 0)
	}
}
