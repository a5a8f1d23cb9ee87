package node

import (
	"bytes"
	"context"
	"net"
	"slices"
	"time"

	"connectrpc.com/connect/v2"

	warrenv1 "warren/api/warren/v1"
	"warren/internal/retry"
	"warren/mesh"
	"warren/mesh/gossip"
	"warren/mesh/identity"
	"warren/node/client"
)

const (
	// Controllers are asked about absent machines after each change of presence, but at least
	// absentMinInterval apart. Without a change they are asked every absentInterval, or after
	// absentRetry if a request failed.
	absentMinInterval = 2 * time.Second
	absentRetry       = 10 * time.Second
	absentInterval    = 5 * time.Minute
	// absentBatchSize keeps a request within the peer port's size limit.
	absentBatchSize = 2000
)

// trackSleepers keeps track of which absent (offline) machines are merely asleep. A machine
// announces sleep in its signed gossip metadata, but a peer that is down at that moment misses it.
// So controllers keep that metadata on disk, and they and technicians' machines ask the controllers
// for it. Otherwise a controller's restart at night would raise an alert for every sleeping PC.
func (m *member) trackSleepers(ctx context.Context) error {
	_, hasTechnician := m.view.Now().Log.TechnicianOfNode(m.key.ID())
	isController := m.cluster != nil
	if !isController && !hasTechnician {
		return nil
	}

	// Load the stored announcements into gossip and, in a large mesh, into the heartbeat register.
	pool := m.gossip.pool
	saved := m.files.Sleepers()
	for _, metadata := range saved {
		pool.Recall(metadata)
		if m.controller != nil && m.isLargeMesh() {
			m.controller.heartbeats.Recall(metadata)
		}
	}
	defer func() { m.saveSleepers(saved) }()

	var askedAbout []identity.NodeID
	var due time.Time
	for {
		changed := pool.Watch()
		presenceChanged := m.presence.Watch()
		saved = m.saveSleepers(saved)

		// List the absent peers, and the online controllers that can be asked about them.
		var absent, controllers []identity.NodeID
		log := m.view.Now().Log
		var peers []gossip.Member
		if m.currentPlan().Pool == nil { // in a large mesh the controllers report sleep anyway
			peers = pool.Picture()
		}
		for _, peer := range peers {
			if !peer.Online {
				absent = append(absent, peer.ID)
			} else if log.IsController(peer.ID) {
				controllers = append(controllers, peer.ID)
			}
		}

		// Ask if either list has changed, or the interval has passed.
		about := slices.Concat(absent, []identity.NodeID{{}}, controllers) // the zero ID separates the lists
		if !slices.Equal(about, askedAbout) || !time.Now().Before(due) {
			askedAbout = about
			due = time.Now().Add(absentInterval)
			for _, id := range controllers {
				// A controller that denies the request gets no early retry.
				err := m.gossip.fetchAbsent(ctx, id)
				if err != nil && connect.CodeOf(err) != connect.CodePermissionDenied {
					due = time.Now().Add(absentRetry)
				}
			}
		}

		if !retry.Pause(ctx, absentMinInterval) {
			return nil
		}
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
		case <-presenceChanged:
		case <-time.After(time.Until(due)):
		}
	}
}

// saveSleepers writes a controller's file of sleeping machines if they differ from saved, and
// returns the file's content afterwards.
func (m *member) saveSleepers(saved [][]byte) [][]byte {
	if isController := m.cluster != nil; !isController {
		return saved
	}

	var current [][]byte
	for _, a := range m.gossip.absentMachines() {
		if a.AnnouncedAbsence() {
			current = append(current, a.Metadata)
		}
	}
	slices.SortFunc(current, bytes.Compare)

	if slices.EqualFunc(current, saved, bytes.Equal) || m.files.SaveSleepers(current) != nil { // a full disk is reported separately
		return saved
	}
	return current
}

// fetchAbsent fetches the absent machines' last gossip metadata from a controller.
func (g *gossiper) fetchAbsent(ctx context.Context, controller identity.NodeID) error {
	ctx, cancel := context.WithTimeout(ctx, absentRetry)
	defer cancel()
	c, done := client.NewNews(func(ctx context.Context) (net.Conn, error) { return g.dialerFor(mesh.PeerPort)(ctx, controller) })
	defer done()

	for batch := range slices.Chunk(g.pool.Absent(), absentBatchSize) {
		res, err := c.Absent(ctx, absentRequest(batch))
		if err != nil {
			return err
		}
		for _, metadata := range res.GetMetadata() {
			g.pool.Recall(metadata)
		}
	}
	return nil
}

func absentRequest(absent []gossip.Absentee) *warrenv1.AbsentRequest {
	req := &warrenv1.AbsentRequest{}
	for _, a := range absent {
		req.Machines = append(req.Machines, &warrenv1.AbsentMachine{Node: a.ID[:], Counter: a.Counter})
	}
	return req
}
