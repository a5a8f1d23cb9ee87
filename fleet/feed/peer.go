package feed

import (
	"bytes"
	"cmp"
	"context"
	"maps"
	"net/http"
	"slices"
	"time"

	"connectrpc.com/connect/v2"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/api/warren/fleet/v1/fleetv1connect"
	"warren/fleet/changefeed"
	"warren/internal/retry"
	"warren/internal/rpc"
)

const (
	copyInterval = 10 * time.Second
	// The timeouts of a request to another controller for its changes, and for one part.
	changesTimeout, partTimeout = 5 * time.Second, 10 * time.Minute
	changesPerPage              = 500
	// MaxMessage is the maximum size in bytes of a message that contains a part.
	MaxMessage = MaxIndex + 1<<20
)

// peerService answers other controllers.
type peerService struct{ *Store }

// PeerHandler serves FeedPeerService. Only controllers may reach it.
func (s *Store) PeerHandler() (path string, _ http.Handler) {
	return rpc.Service(fleetv1connect.RegisterFeedPeerServiceHandler).Handler(peerService{s}, rpc.ReadLimit(4<<10))
}

// Changes implements FeedPeerService. It returns the headers of the parts that have changed after
// the caller's cursor, and the fetch attempts if those have changed.
func (s peerService) Changes(_ context.Context, req *fleetv1.FeedChangesRequest) (*fleetv1.FeedChanges, error) {
	s.mu.Lock()
	defer s.mu.Unlock()

	out := &fleetv1.FeedChanges{Cursor: changefeed.Resume(req.GetAfter(), s.epoch)}
	changes := s.journal.Since(out.GetCursor().GetVersion(), changesPerPage)
	out.More = len(changes) == changesPerPage
	for _, change := range changes {
		out.Cursor.Version = change.Version
		if change.Key == attemptsFile {
			out.Attempts = slices.Collect(maps.Values(s.attempts))
		} else if header := s.headers[change.Key]; header != nil {
			out.Parts = append(out.Parts, header)
		}
	}
	return out, nil
}

// Part implements FeedPeerService. It returns one stored part.
func (s peerService) Part(_ context.Context, req *fleetv1.FeedPartRequest) (*fleetv1.FeedPart, error) {
	if s.storedHeader(req.GetFeed(), req.GetRelease()) == nil {
		return nil, connect.NewError(connect.CodeNotFound, "this controller has no such part of a feed")
	}

	part, err := s.readPart(partFileName(req.GetFeed(), req.GetRelease()))
	if err != nil {
		// Make Run scan the files again, and copy the lost part from another controller.
		s.damaged.Store(true)
	}
	return part, err
}

// Run copies new parts from the other controllers, and drops removed parts, until ctx ends.
func (s *Store) Run(ctx context.Context) error {
	// cursors maps a controller's ID to the position in its changes. Clearing it makes the next
	// round compare all parts again.
	cursors := map[string]*changefeed.Cursor{}
	var lastSigned int64
	for {
		if s.damaged.Swap(false) {
			s.scanFiles()
			clear(cursors) // the other controllers will not report the lost part as a change
		}
		if signed := SettingsOf(s.cfg.Roster()).GetSigned(); signed != lastSigned {
			lastSigned = signed
			clear(cursors) // after a removal, a part that was refused as too old is needed again
		}
		s.DropRemoved()

		roster := s.cfg.Roster()
		for _, id := range roster.GetControllers() {
			if id == roster.GetSelf() {
				continue
			}
			var err error
			if cursors[id], err = s.copyFrom(ctx, id, cursors[id]); err != nil {
				s.cfg.Log.Debug("could not copy from a controller", "peer", id, "err", err)
			}
		}

		if !retry.Pause(ctx, copyInterval) {
			return nil
		}
	}
}

// copyFrom copies the parts and fetch attempts that have changed on a controller since cursor, and
// returns the new cursor.
func (s *Store) copyFrom(ctx context.Context, controller string, cursor *changefeed.Cursor) (*changefeed.Cursor, error) {
	peer := fleetv1connect.NewFeedPeerServiceClient(rpc.Client(s.cfg.Peers, "http://"+controller, rpc.ReadLimit(MaxMessage)))
	return changefeed.Follow(cursor, func(after *changefeed.Cursor) (changefeed.Page, error) {
		callCtx, cancel := context.WithTimeout(ctx, changesTimeout)
		defer cancel()
		page, err := peer.Changes(callCtx, &fleetv1.FeedChangesRequest{After: after})
		if err != nil {
			return nil, err
		}

		for _, header := range page.GetParts() {
			if err := s.copyPart(ctx, peer, header); err != nil {
				return nil, err
			}
		}
		for _, attempt := range page.GetAttempts() {
			if isPartName(attempt.GetFeed(), "") && attempt.GetTime() > s.lastAttempt(attempt.GetFeed()).GetTime() {
				s.recordAttempt(attempt)
			}
		}
		return page, nil
	})
}

// copyPart fetches and stores another controller's part, if that part should replace the local one.
func (s *Store) copyPart(ctx context.Context, peer fleetv1connect.FeedPeerServiceClient, announced *fleetv1.FeedPartHeader) error {
	if !s.shouldCopy(announced) {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, partTimeout)
	defer cancel()
	part, err := peer.Part(ctx, &fleetv1.FeedPartRequest{Feed: announced.GetFeed(), Release: announced.GetRelease()})
	if err == nil {
		err = checkPart(part)
	}
	if err != nil {
		return err
	}

	s.writeMu.Lock()
	defer s.writeMu.Unlock()
	if !s.shouldCopy(part.GetHeader()) {
		return nil
	}
	return s.writePart(part)
}

// shouldCopy reports whether another controller's part is newer than the local one, and may replace
// it. All controllers order parts in the same way, so they end up with the same parts.
func (s *Store) shouldCopy(theirs *fleetv1.FeedPartHeader) bool {
	ours := s.storedHeader(theirs.GetFeed(), theirs.GetRelease())
	order := cmp.Or(
		cmp.Compare(theirs.GetForced(), ours.GetForced()), cmp.Compare(theirs.GetAsOf(), ours.GetAsOf()),
		cmp.Compare(theirs.GetFetched(), ours.GetFetched()), bytes.Compare(theirs.GetDigest(), ours.GetDigest()),
	)
	isValid := isPartName(theirs.GetFeed(), theirs.GetRelease()) && !isRemoved(theirs, SettingsOf(s.cfg.Roster()))
	return order > 0 && isValid && checkReplaces(theirs, ours) == nil
}
