package gossip

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/hashicorp/memberlist"

	"warren/mesh"
	"warren/mesh/identity"
)

// delegate implements memberlist's callbacks. memberlist calls them from its own goroutines,
// sometimes with its locks held, so they must neither block nor call memberlist. All input has
// already passed the guard, which validates each message from the network.
//
// Two payloads of warren pass through here. A member's metadata says how up to date that member is.
// Statements are signed messages that all members store, such as tunnel keys and revocations.
type delegate struct {
	pool  *Pool
	peers *peerTable
}

// NodeMeta signs and returns this machine's current metadata.
func (d *delegate) NodeMeta(int) []byte {
	return d.peers.signNextMeta(d.pool.cfg.Key, d.pool.currentMeta(), time.Now())
}

// NotifyMsg receives a list of statements, prefixed with the ID of the peer that sent it.
func (d *delegate) NotifyMsg(b []byte) {
	if from, rest, ok := splitSender(b); ok {
		d.pool.queueReceived(from, rest)
	}
}

// GetBroadcasts returns nothing. Statements have packets of their own, because memberlist's updates
// would crowd them out in busy periods.
func (d *delegate) GetBroadcasts(int, int) [][]byte { return nil }

// LocalState returns a summary of this machine's statements, for memberlist's periodic state
// exchange with one peer (push/pull).
func (d *delegate) LocalState(bool) []byte { return d.pool.localSummary().encode() }

// MergeRemoteState receives a peer's summary, and sends the peer the statements that it lacks.
func (d *delegate) MergeRemoteState(b []byte, _ bool) {
	if from, rest, ok := splitSender(b); ok {
		d.pool.sendMissing(from, rest)
	}
}

// splitSender removes the sender's ID, which the guard has put before the message.
func splitSender(b []byte) (from identity.NodeID, rest []byte, ok bool) {
	if len(b) < len(from) {
		return from, nil, false
	}
	return identity.NodeID(b[:len(from)]), b[len(from):], true
}

// NotifyAlive decides whether a member may be listed. The guard has checked the message, but the
// set of peers may have changed since.
func (d *delegate) NotifyAlive(n *memberlist.Node) error {
	id, err := parseNode(n.Name)
	if err != nil {
		return err
	}

	if !bytes.Equal(n.Addr, d.pool.guard.overlayIP(id)) || n.Port != mesh.GossipPort {
		return errors.New("address that does not follow from the name")
	}
	return d.peers.checkListable(id, n.Meta)
}

// NotifyMerge decides whether a peer's member list may be merged with ours. It refuses only a list
// without any of our peers, because unknown members are filtered out individually.
func (d *delegate) NotifyMerge(nodes []*memberlist.Node) error {
	for _, n := range nodes {
		if id, err := parseNode(n.Name); err == nil && d.peers.isPeer(id) {
			return nil
		}
	}
	return errNotPeer
}

// NotifyJoin records that a member is online.
func (d *delegate) NotifyJoin(n *memberlist.Node) { d.setOnline(n, true) }

// NotifyLeave records that a member is offline.
func (d *delegate) NotifyLeave(n *memberlist.Node) { d.setOnline(n, false) }

// NotifyUpdate does nothing, because the guard has already stored the new metadata.
func (d *delegate) NotifyUpdate(*memberlist.Node) {}

func (d *delegate) setOnline(n *memberlist.Node, online bool) {
	if id, err := parseNode(n.Name); err == nil && id != d.peers.self {
		d.peers.setOnline(id, online, time.Now())
	}
}

// logWriter logs memberlist's own output at debug level. Anything that an operator must know is
// reported as an Event instead.
type logWriter struct{ log *slog.Logger }

func (w logWriter) Write(b []byte) (int, error) {
	const timestampLen = len("2006/01/02 15:04:05 ")
	if w.log.Enabled(context.Background(), slog.LevelDebug) {
		line := string(bytes.TrimSpace(b))
		w.log.Debug("memberlist said", "text", line[min(timestampLen, len(line)):])
	}
	return len(b), nil
}
