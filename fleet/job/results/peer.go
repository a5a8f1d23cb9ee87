package results

import (
	"context"
	"net/http"
	"os"
	"slices"
	"sync"
	"time"

	jobv1 "warren/api/warren/job/v1"
	"warren/api/warren/job/v1/jobv1connect"
	"warren/internal/retry"
	"warren/internal/rpc"
	"warren/mesh/identity"
)

// PeerPath is the URL path under which controllers copy job results from each other.
const PeerPath = "/peer/jobs/"

const (
	// pageBytes is the approximate size of one response to another controller. longPoll is how long
	// a request waits for new results.
	pageBytes = 1 << 20
	longPoll  = 50 * time.Second
	// peerPause is the delay after a successful request, and peerRetry the delay after a failure.
	peerPause, peerRetry = 200 * time.Millisecond, 5 * time.Second
	compactEvery         = 24 * time.Hour
)

// Handler serves this store's results to other controllers. The caller must deny everybody else.
func (s *Store) Handler() http.Handler {
	_, h := rpc.Service(jobv1connect.RegisterResultPeerServiceHandler).Handler(peerService{s}, rpc.ReadLimit(1<<10))
	return http.StripPrefix(PeerPath[:len(PeerPath)-1], h)
}

type peerService struct{ *Store }

// Changes implements ResultPeerService. It returns the results after a sequence number, and waits
// up to longPoll if there are none.
func (s peerService) Changes(ctx context.Context, req *jobv1.ResultChangesRequest) (*jobv1.ResultChanges, error) {
	page, changed, err := s.readPage(req.GetAfter())
	if err != nil || page.GetSequence() != req.GetAfter() {
		return page, err
	}

	select {
	case <-ctx.Done():
	case <-changed:
	case <-time.After(longPoll):
	}
	page, _, err = s.readPage(req.GetAfter())
	return page, err
}

// readPage returns about pageBytes of the results stored after a sequence number, and a channel
// that is closed at the next change.
func (s *Store) readPage(after uint64) (*jobv1.ResultChanges, <-chan struct{}, error) {
	defer s.lockForReading()()
	if after > s.sequence { // the number is from an earlier store that has been lost
		after = 0
	}

	out := &jobv1.ResultChanges{Sequence: after}
	entries := s.entriesAfter(after)
	if len(entries) == 0 {
		return out, s.changed, nil
	}

	f, err := os.Open(s.cfg.File)
	if err != nil {
		return nil, nil, err
	}
	defer f.Close()

	for size := int32(0); len(entries) > 0 && size < pageBytes; entries = entries[1:] {
		e := entries[0]
		out.Sequence = e.sequence
		if e.dropped {
			continue
		}
		if stored, err := readStoredResult(f, e); err == nil { // an unreadable entry must not block the rest
			out.Results = append(out.Results, stored)
			size += e.size
		}
	}
	return out, s.changed, nil
}

// Run copies new results from the other controllers, and drops expired results, until ctx ends.
func (s *Store) Run(ctx context.Context) error {
	var wait sync.WaitGroup
	defer wait.Wait()

	followed := map[string]context.CancelFunc{}
	// The first compaction is an hour after the start.
	for compacted := time.Now().Add(time.Hour - compactEvery); ; {
		roster := s.cfg.Roster()
		for _, id := range roster.GetControllers() {
			if node, err := identity.ParseNodeID(id); err == nil && id != roster.GetSelf() && followed[id] == nil {
				ctx, stop := context.WithCancel(ctx)
				followed[id] = stop
				wait.Go(func() { s.followPeer(ctx, node) })
			}
		}

		for id, stop := range followed {
			if !slices.Contains(roster.GetControllers(), id) {
				stop()
				delete(followed, id)
			}
		}

		if time.Since(compacted) >= compactEvery {
			compacted = time.Now()
			const routine = true
			_ = s.compact(routine) // Store.Err reports the error
		}
		if !retry.Pause(ctx, peerRetry) {
			return nil
		}
	}
}

func (s *Store) followPeer(ctx context.Context, peer identity.NodeID) {
	client := jobv1connect.NewResultPeerServiceClient(rpc.Client(s.cfg.Peers, "http://"+peer.String()+PeerPath, rpc.ReadLimit(4*pageBytes)))
	for wait := time.Duration(0); retry.Pause(ctx, wait); {
		wait = peerPause
		if err := s.copyPage(ctx, client, peer); err != nil {
			s.cfg.Log.Debug("could not copy from a controller", "peer", peer.Short(), "err", err)
			wait = peerRetry
		}
	}
}

// copyPage stores a peer's next results, and the cursor (sequence number) at which to continue.
func (s *Store) copyPage(ctx context.Context, client jobv1connect.ResultPeerServiceClient, peer identity.NodeID) error {
	ctx, cancel := context.WithTimeout(ctx, 2*longPoll)
	defer cancel()

	after := s.cursorOf(source{node: peer, peer: true}).GetSequence()
	page, err := client.Changes(ctx, &jobv1.ResultChangesRequest{After: after})
	if err != nil || page.GetSequence() == after {
		return err
	}

	var all []incoming
	for _, stored := range page.GetResults() {
		node, err := identity.ParseNodeID(stored.GetResult().GetNode())
		stored.Time = min(stored.GetTime(), time.Now().UnixMilli())
		if in, ok := sanitiseResult(stored, node); ok && err == nil {
			all = append(all, in)
		}
	}
	return s.storeResults(all, &jobv1.ResultCursor{Node: peer[:], Peer: true, Sequence: page.GetSequence()})
}
