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
	copyEvery = 10 * time.Second
	// How long another controller may take for its changes, and for a part.
	changesWait, partWait = 5 * time.Second, 10 * time.Minute
	changesPerPage        = 500
	// MaxMessage bounds a message that has a part.
	MaxMessage = MaxIndex + 1<<20
)

// peerService answers other controllers.
type peerService struct{ *Store }

// PeerHandler serves FeedPeerService. Only controllers may reach it.
func (s *Store) PeerHandler() (path string, _ http.Handler) {
	return rpc.Service(fleetv1connect.RegisterFeedPeerServiceHandler).Handler(peerService{s}, rpc.ReadLimit(4<<10))
}

// Changes implements FeedPeerService.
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

// Part implements FeedPeerService.
func (s peerService) Part(_ context.Context, req *fleetv1.FeedPartRequest) (*fleetv1.FeedPart, error) {
	if s.header(req.GetFeed(), req.GetRelease()) == nil {
		return nil, connect.NewError(connect.CodeNotFound, "this controller has no such part of a feed")
	}

	part, err := s.read(fileOf(req.GetFeed(), req.GetRelease()))
	if err != nil {
		s.damaged.Store(true)
	}
	return part, err
}

// Run copies from the other controllers until ctx ends.
func (s *Store) Run(ctx context.Context) error {
	cursors := map[string]*changefeed.Cursor{}
	var settingsSeen int64
	for {
		if s.damaged.Swap(false) {
			s.scan()
			clear(cursors) // the lost part has not changed on the others
		}
		if signed := SettingsOf(s.cfg.Roster()).GetSigned(); signed != settingsSeen {
			settingsSeen = signed
			clear(cursors) // after a removal, a part that was refused as older is wanted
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

		if !retry.Pause(ctx, copyEvery) {
			return nil
		}
	}
}

func (s *Store) copyFrom(ctx context.Context, controller string, cursor *changefeed.Cursor) (*changefeed.Cursor, error) {
	peer := fleetv1connect.NewFeedPeerServiceClient(rpc.Client(s.cfg.Peers, "http://"+controller, rpc.ReadLimit(MaxMessage)))
	return changefeed.Follow(cursor, func(after *changefeed.Cursor) (changefeed.Page, error) {
		asking, cancel := context.WithTimeout(ctx, changesWait)
		defer cancel()
		page, err := peer.Changes(asking, &fleetv1.FeedChangesRequest{After: after})
		if err != nil {
			return nil, err
		}

		for _, header := range page.GetParts() {
			if err := s.copyPart(ctx, peer, header); err != nil {
				return nil, err
			}
		}
		for _, attempt := range page.GetAttempts() {
			if isPartName(attempt.GetFeed(), "") && attempt.GetTime() > s.attempt(attempt.GetFeed()).GetTime() {
				s.noteAttempt(attempt)
			}
		}
		return page, nil
	})
}

// copyPart fetches and stores another controller's part, if it is to replace the one here.
func (s *Store) copyPart(ctx context.Context, peer fleetv1connect.FeedPeerServiceClient, announced *fleetv1.FeedPartHeader) error {
	if !s.wants(announced) {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, partWait)
	defer cancel()
	part, err := peer.Part(ctx, &fleetv1.FeedPartRequest{Feed: announced.GetFeed(), Release: announced.GetRelease()})
	if err == nil {
		err = checkPart(part)
	}
	if err != nil {
		return err
	}

	s.writing.Lock()
	defer s.writing.Unlock()
	if !s.wants(part.GetHeader()) {
		return nil
	}
	return s.write(part)
}

// wants reports whether another controller's part comes after the held one, and may replace it. All
// controllers order parts alike, so they end up with the same.
func (s *Store) wants(theirs *fleetv1.FeedPartHeader) bool {
	ours := s.header(theirs.GetFeed(), theirs.GetRelease())
	order := cmp.Or(
		cmp.Compare(theirs.GetForced(), ours.GetForced()), cmp.Compare(theirs.GetAsOf(), ours.GetAsOf()),
		cmp.Compare(theirs.GetFetched(), ours.GetFetched()), bytes.Compare(theirs.GetDigest(), ours.GetDigest()),
	)
	isValid := isPartName(theirs.GetFeed(), theirs.GetRelease()) && !isRemoved(theirs, SettingsOf(s.cfg.Roster()))
	return order > 0 && isValid && checkReplaces(theirs, ours) == nil
}
