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
	// Controllers are asked about absent machines after each change of presence, but
	// absentLeast apart; after absentRetry where that failed; else every absentEvery.
	absentLeast = 2 * time.Second
	absentRetry = 10 * time.Second
	absentEvery = 5 * time.Minute
	// absentAtOnce keeps a request within what the peer port takes.
	absentAtOnce = 2000
)

// trackSleepers lets controllers and technicians know of sleep that was announced while
// they were away. They ask the controllers, which also keep it on disk: otherwise a
// restart at night would raise an alert for every desk.
func (m *member) trackSleepers(ctx context.Context) error {
	if _, technician := m.view.Now().Log.TechnicianOfNode(m.key.ID()); m.cluster == nil && !technician {
		return nil
	}
	pool, saved := m.gossip.pool, m.files.Sleepers()
	for _, metadata := range saved {
		pool.Recall(metadata)
		if m.controller != nil && m.now().Pool != nil {
			m.controller.heartbeats.Recall(metadata)
		}
	}
	defer func() { m.saveSleepers(saved) }()
	var askedAbout []identity.NodeID
	var due time.Time
	for {
		changed := pool.Watch()
		told := m.presence.Watch()
		saved = m.saveSleepers(saved)
		var absent, controllers []identity.NodeID
		log := m.view.Now().Log
		for _, peer := range pool.Picture() {
			if p := m.now().Pool; p != nil && !mesh.Among(p.Older, peer.ID) {
				continue // its presence tells of its sleep
			}
			if !peer.Online {
				absent = append(absent, peer.ID)
			} else if log.IsController(peer.ID) {
				controllers = append(controllers, peer.ID)
			}
		}
		if about := slices.Concat(absent, []identity.NodeID{{}}, controllers); !slices.Equal(about, askedAbout) || !time.Now().Before(due) {
			askedAbout, due = about, time.Now().Add(absentEvery)
			for _, id := range controllers {
				if err := m.gossip.askAbsent(ctx, id); err != nil && connect.CodeOf(err) != connect.CodeUnimplemented && connect.CodeOf(err) != connect.CodePermissionDenied {
					due = time.Now().Add(absentRetry)
				}
			}
		}
		if !retry.Pause(ctx, absentLeast) {
			return nil
		}
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
		case <-told:
		case <-time.After(time.Until(due)):
		}
	}
}

// saveSleepers writes a controller's file where it is out of date, and returns what it holds.
func (m *member) saveSleepers(saved [][]byte) [][]byte {
	if m.cluster == nil {
		return saved
	}
	var now [][]byte
	for _, a := range m.gossip.absent() {
		if a.AnnouncedAbsence() {
			now = append(now, a.Metadata)
		}
	}
	slices.SortFunc(now, bytes.Compare)
	if slices.EqualFunc(now, saved, bytes.Equal) || m.files.SaveSleepers(now) != nil { // a full disk is a problem of its own
		return saved
	}
	return now
}

// askAbsent fetches from a controller what the absent machines have last said.
func (g *gossiper) askAbsent(ctx context.Context, controller identity.NodeID) error {
	ctx, cancel := context.WithTimeout(ctx, absentRetry)
	defer cancel()
	c, done := client.NewNews(func(ctx context.Context) (net.Conn, error) { return g.dial(mesh.PeerPort)(ctx, controller) })
	defer done()
	for some := range slices.Chunk(g.pool.Absent(), absentAtOnce) {
		answer, err := c.Absent(ctx, absentRequest(some))
		if err != nil {
			return err
		}
		for _, metadata := range answer.GetMetadata() {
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
