package vulnerabilities

import (
	"context"
	"strings"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/api/warren/fleet/v1/fleetv1connect"
	"warren/consensus/command"
	"warren/consensus/document"
	"warren/fleet"
	"warren/fleet/feed"
	"warren/internal/destination"
	"warren/internal/rpc"
	"warren/node/controller"
	"warren/node/fault"
)

// localFeeds is FeedService on a technician's machine.
type localFeeds struct{ *feature }

// List implements FeedService.
func (s localFeeds) List(ctx context.Context, req *fleetv1.ListFeedsRequest) (*fleetv1.FeedList, error) {
	feeds, err := controller.ClientFor(ctx, s.caller, s.controllers, fleetv1connect.NewFeedServiceClient)
	if err != nil {
		return nil, err
	}
	return feeds.List(ctx, req)
}

// Put implements FeedService. The other controllers copy the part from the one that takes it.
func (s localFeeds) Put(ctx context.Context, req *fleetv1.PutFeedPartRequest) (*fleetv1.FeedPartHeader, error) {
	if _, _, err := s.caller.Admin(ctx); err != nil {
		return nil, err
	}
	if older := s.machine.View.ControllersBefore(command.SecuritySince); len(older) > 0 {
		return nil, fault.New(fault.Unavailable, "feeds can be imported once every controller has this version of warren, but %s", fault.RunOlder(older)).
			Because("early").Try("upgrade %s", older[0])
	}
	return controller.Client(s.controllers, fleetv1connect.NewFeedServiceClient).Put(ctx, req)
}

// Set implements FeedService.
func (s localFeeds) Set(ctx context.Context, req *fleetv1.SetFeedsRequest) (*fleetv1.FeedSettings, error) {
	if _, err := s.caller.WhoAdmin(ctx); err != nil {
		return nil, err
	}

	mirror, err := parseMirror(req.GetMirror())
	if err != nil {
		return nil, err
	}
	w, err := s.documents.NewWriter(ctx, document.Draft{Kind: fleet.FeedsDocument})
	if err != nil {
		return nil, err
	}

	settings := &fleetv1.FeedSettings{}
	return settings, w.EditMessage(ctx, settings, func() error {
		if req.Fetch != nil {
			settings.Fetch = req.GetFetch()
		}
		if req.Mirror != nil {
			settings.Mirror = mirror
		}
		settings.Signed = max(time.Now().UnixMilli(), settings.GetSigned()+1)
		return nil
	})
}

// parseMirror returns the URL of a mirror without a final slash. Empty text stays empty.
func parseMirror(text string) (string, error) {
	const example = "a URL such as https://mirror.example.com/advisories"
	text = strings.TrimSpace(text)
	if text == "" {
		return "", nil
	}

	mirror, err := destination.ParseURL(text)
	switch {
	case err != nil:
		return "", fault.New(fault.Invalid, "the mirror cannot be used: %w", err).Try(example)
	case mirror.User != nil || strings.ContainsAny(text, "?#"): // the settings are not encrypted
		return "", fault.New(fault.Invalid, "the mirror's URL cannot have a password, a query or a fragment").Try(example)
	}
	return strings.TrimRight(mirror.String(), "/"), nil
}

// storedFeeds is FeedService on a controller.
type storedFeeds struct {
	fleetv1connect.UnimplementedFeedServiceHandler
	*feature
}

// List implements FeedService.
func (s storedFeeds) List(ctx context.Context, _ *fleetv1.ListFeedsRequest) (*fleetv1.FeedList, error) {
	roster := s.controller.Roster()
	out := &fleetv1.FeedList{Feeds: s.storage.Feeds().Status(time.Now()), Settings: feed.SettingsOf(roster)}
	if !roster.Scope(rpc.RequestHeader(ctx)).Admin {
		out.Settings.Mirror = ""
	}
	return out, nil
}

// Put implements FeedService.
func (s storedFeeds) Put(ctx context.Context, req *fleetv1.PutFeedPartRequest) (*fleetv1.FeedPartHeader, error) {
	header, err := s.storage.Feeds().Put(req.GetPart(), req.GetForce(), time.Now())
	if err == nil {
		admin := s.controller.Roster().Scope(rpc.RequestHeader(ctx)).Name
		s.machine.Log.Info("a feed was imported", "name", header.GetFeed()+" "+header.GetRelease(), "technician", admin)
	}
	return header, err
}
