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

// trackSleepers lets controllers and technicians' machines learn which machines announced sleep
// while they themselves were offline. They ask the controllers, which also keep the announcements
// on disk. Otherwise a controller's restart at night would raise an alert for every sleeping
// desktop PC.
func (m *member) trackSleepers(ctx context.Context) error {
	if _, technician := m.view.Now().Log.TechnicianOfNode(m.key.ID()); m.cluster == nil && !technician {
		return nil
	}

	pool := m.gossip.pool
	saved := m.files.Sleepers()
	for _, metadata := range saved {
		pool.Recall(metadata)
		if m.controller != nil && m.currentPlan().Pool != nil {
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

		var absent, controllers []identity.NodeID
		log := m.view.Now().Log
		for _, peer := range pool.Picture() {
			if p := m.currentPlan().Pool; p != nil && !mesh.Among(p.Older, peer.ID) {
				continue // in a large mesh, the presence table has its sleep state
			}
			if !peer.Online {
				absent = append(absent, peer.ID)
			} else if log.IsController(peer.ID) {
				controllers = append(controllers, peer.ID)
			}
		}

		about := slices.Concat(absent, []identity.NodeID{{}}, controllers) // the zero ID separates the lists
		if !slices.Equal(about, askedAbout) || !time.Now().Before(due) {
			askedAbout = about
			due = time.Now().Add(absentInterval)
			for _, id := range controllers {
				if err := m.gossip.fetchAbsent(ctx, id); err != nil && connect.CodeOf(err) != connect.CodeUnimplemented && connect.CodeOf(err) != connect.CodePermissionDenied {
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
	if m.cluster == nil {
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
