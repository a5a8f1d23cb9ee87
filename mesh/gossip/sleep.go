package gossip

import (
	"net"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"

	"warren/mesh/identity"
)

// A machine that is about to sleep or reboot says so in its gossip metadata, the small signed
// record that each member publishes about itself. Its peers can then tell a planned absence from a
// failure. Since the metadata is signed, it can also be stored on disk or passed on by others.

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
	// Stranded is unrelated to sleep. It means that a member of a large mesh reaches no controller.
	Stranded
	// Rebooting means that a job has ordered the member to reboot. It counts as online while it
	// responds.
	Rebooting
)

// rebootAnnouncementHold is how long older metadata cannot replace the announcement of a reboot,
// even if the member itself sends it. The memberlist library may still have older messages queued.
const rebootAnnouncementHold = 10 * time.Second

// Asleep reports whether the member is offline and has announced sleep.
func (m Member) Asleep() bool { return !m.Online && m.Power&(Suspending|Standby) != 0 }

// Rebooting reports whether the member is offline and has announced a reboot.
func (m Member) Rebooting() bool { return !m.Online && m.Power&Rebooting != 0 }

// AnnouncedAbsence reports whether the member is offline and has said why.
func (m Member) AnnouncedAbsence() bool { return m.Asleep() || m.Rebooting() }

// displayedStatus returns the peer's status as users see it. Since is when that status began.
func (p *peer) displayedStatus() Member {
	m := p.Member
	if time.Now().Before(p.graceEnds) {
		// The peer was declared dead, but still has time to prove that wrong.
		m.Online = true
		m.Since = p.upSince
	}

	hasBeenOnline := !m.Since.IsZero()
	if m.Power&Suspending != 0 && hasBeenOnline {
		// The peer is offline from its announcement on, even while it still responds.
		m.Online = false
		if !p.suspendFlagAt.IsZero() {
			m.Since = p.suspendFlagAt
		}
	} else if m.Online && p.suspendFlagAt.After(m.Since) {
		// The peer woke before anybody declared it dead, so it is online since it cleared the flag.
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
	if list == nil { // Run is not ready, but may have signed the old state already
		trySignal(p.announceNow)
		return
	}

	p.publishMeta(list)
	packet := p.metaPacket(p.peers.self, p.peers.ownMeta())

	var sending sync.WaitGroup
	defer sending.Wait()
	for _, m := range p.peers.listMembers() {
		// Tell only online controllers. Quiet peers, in a large mesh, are never pinged by gossip.
		if quiet, _ := p.peers.isQuiet(m.ID); quiet || !m.Online || m.Roles&Controller == 0 {
			continue
		}

		sending.Go(func() {
			// The packet has no acknowledgement, so a ping after it stands in for one. Try twice.
			for range 2 {
				p.transport.Load().sendPacket(m.ID, packet)
				if _, err := list.Ping(m.ID.String(), net.UDPAddrFromAddrPort(p.guard.addrPort(m.ID))); err == nil {
					return
				}
			}
		})
	}
}

// metaPacket returns a memberlist "alive" message that only delivers a member's metadata. The
// receiver stores the metadata while validating the message. Its memberlist then ignores the
// message, whose incarnation (memberlist's sequence number for the member) is outdated.
func (p *Pool) metaPacket(id identity.NodeID, metadata []byte) []byte {
	const outdatedIncarnation = 0
	// These are the minimum, maximum and current version of the protocol, and then of our payloads.
	versions := []byte{1, protocolVersion, protocolVersion, delegateVersion, delegateVersion, delegateVersion}
	return append(p.guard.labelPrefix(), p.guard.packAlive(id, outdatedIncarnation, metadata, versions)...)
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

// Sign returns signed metadata with only a power state, for a member that does not gossip.
func Sign(key identity.NodeKey, mesh identity.MeshID, counter uint64, power Power) []byte {
	content := Told{Power: power}
	return signMeta(key, mesh, meta{Told: content, counter: counter})
}

// Glance decodes metadata, and reports whether it is well formed. It does not check the signature;
// Verify does.
func Glance(metadata []byte) (Absentee, bool) {
	m, _, err := decodeMeta(metadata)
	signer := Member{ID: m.node, Told: m.Told} // Told is the metadata's decoded content
	return Absentee{Member: signer, Metadata: metadata, Counter: m.counter}, err == nil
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
		// acceptAlive verifies and stores the metadata. It does not mark the peer as online.
		var noSender identity.NodeID
		const incarnation = 0
		_ = p.peers.acceptAlive(noSender, m.node, metadata, incarnation)
	}
}
