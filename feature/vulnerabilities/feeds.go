package vulnerabilities

import (
	"context"
	"slices"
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
	"warren/mesh/identity"
	"warren/node/controller"
	"warren/node/fault"
)

// localFeedService implements FeedService in the local API of a technician's machine.
type localFeedService struct{ *feature }

// List implements FeedService.
func (s localFeedService) List(ctx context.Context, req *fleetv1.ListFeedsRequest) (*fleetv1.FeedList, error) {
	feeds, err := controller.ClientFor(ctx, s.caller, s.controllers, fleetv1connect.NewFeedServiceClient)
	if err != nil {
		return nil, err
	}
	return feeds.List(ctx, req)
}

// Put implements FeedService. It sends a part to one controller, and the other controllers copy it
// from there.
func (s localFeedService) Put(ctx context.Context, req *fleetv1.PutFeedPartRequest) (*fleetv1.FeedPartHeader, error) {
	if _, _, err := s.caller.Admin(ctx); err != nil {
		return nil, err
	}
	return controller.Client(s.controllers, fleetv1connect.NewFeedServiceClient).Put(ctx, req)
}

// Set implements FeedService. It changes the settings that the request specifies, and keeps the
// others.
func (s localFeedService) Set(ctx context.Context, req *fleetv1.SetFeedsRequest) (*fleetv1.FeedSettings, error) {
	if _, err := s.caller.WhoAdmin(ctx); err != nil {
		return nil, err
	}

	mirror, err := parseMirror(req.GetMirror())
	if err != nil {
		return nil, err
	}
	return s.editSettings(ctx, func(settings *fleetv1.FeedSettings) {
		if req.Fetch != nil {
			settings.Fetch = req.GetFetch()
		}
		if req.Mirror != nil {
			settings.Mirror = mirror
		}
	})
}

// Remove implements FeedService. It records the removal in the signed settings, and each controller
// then deletes the feed.
func (s localFeedService) Remove(ctx context.Context, req *fleetv1.RemoveFeedRequest) (*fleetv1.Feed, error) {
	admin, err := s.caller.WhoAdmin(ctx)
	if err != nil {
		return nil, err
	}
	if err := s.machine.View.GateControllers(command.FeedRemovalSince, "feeds can be removed"); err != nil {
		return nil, err
	}

	list, err := s.List(ctx, &fleetv1.ListFeedsRequest{})
	if err != nil {
		return nil, err
	}
	i := slices.IndexFunc(list.GetFeeds(), func(f *fleetv1.Feed) bool { return strings.EqualFold(f.GetName(), strings.TrimSpace(req.GetName())) })
	if i < 0 {
		return nil, fault.New(fault.NotFound, "there is no feed %.40q", req.GetName()).Try("warren patches feeds").Says(fault.Gone)
	}
	stored := list.GetFeeds()[i]
	if req.GetDryRun() {
		return stored, nil
	}

	// Mark all parts as removed that were fetched up to the feed's last fetch. That time comes from
	// a controller, so this machine's clock does not matter.
	_, err = s.editSettings(ctx, func(settings *fleetv1.FeedSettings) {
		if settings.Removed == nil {
			settings.Removed = map[string]int64{}
		}
		settings.Removed[stored.GetName()] = max(settings.Removed[stored.GetName()], stored.GetFetched())
	})
	if err != nil {
		return nil, err
	}

	s.recordAuditEvent(admin, s.machine.ID, "removed the feed "+stored.GetName())
	return stored, nil
}

// editSettings applies edit to the feed settings, signs the result, and returns it.
func (s localFeedService) editSettings(ctx context.Context, edit func(*fleetv1.FeedSettings)) (*fleetv1.FeedSettings, error) {
	w, err := s.documents.NewWriter(ctx, document.Draft{Kind: fleet.FeedsDocument})
	if err != nil {
		return nil, err
	}

	settings := &fleetv1.FeedSettings{}
	return settings, w.EditMessage(ctx, settings, func() error {
		edit(settings)
		// Signed is the time of signing. It rises with every edit, even if this machine's clock is
		// behind.
		settings.Signed = max(time.Now().UnixMilli(), settings.GetSigned()+1)
		return nil
	})
}

// parseMirror validates the URL of a mirror, and returns it without a trailing slash. For empty
// text it returns "".
func parseMirror(text string) (string, error) {
	const example = "a URL such as https://mirror.example.com/advisories"
	text = strings.TrimSpace(text)
	if text == "" {
		return "", nil
	}

	mirror, err := destination.ParseURL(text)
	switch {
	case err != nil:
		return "", fault.New(fault.Invalid, "the mirror cannot be used: %w", err).Try(example).Says(fault.BadMirror)
	case mirror.User != nil || strings.ContainsAny(text, "?#"): // the settings are not encrypted
		return "", fault.New(fault.Invalid, "the mirror's URL cannot have a password, a query or a fragment").Try(example).Says(fault.BadMirror)
	}
	return strings.TrimRight(mirror.String(), "/"), nil
}

// controllerFeedService implements FeedService on a controller.
type controllerFeedService struct {
	fleetv1connect.UnimplementedFeedServiceHandler
	*feature
}

// List implements FeedService.
func (s controllerFeedService) List(ctx context.Context, _ *fleetv1.ListFeedsRequest) (*fleetv1.FeedList, error) {
	isAdmin := s.controller.Roster().Scope(rpc.RequestHeader(ctx)).Admin
	if isAdmin { // The admin may just have removed a feed, so apply the newest settings first.
		s.controller.Refresh()
		s.storage.Feeds().DropRemoved()
	}

	out := &fleetv1.FeedList{Feeds: s.storage.Feeds().Status(time.Now()), Settings: feed.SettingsOf(s.controller.Roster())}
	if !isAdmin {
		out.Settings.Mirror = ""
	}
	return out, nil
}

// Put implements FeedService. It stores a part, and writes one audit event for each import.
func (s controllerFeedService) Put(ctx context.Context, req *fleetv1.PutFeedPartRequest) (*fleetv1.FeedPartHeader, error) {
	header, err := s.storage.Feeds().Put(req.GetPart(), req.GetForce(), time.Now())
	if err != nil {
		return nil, err
	}

	from, _ := identity.ParseNodeID(rpc.RequestHeader(ctx).Get(fleet.CallerHeader)) // the route's guard has set it
	description := describeImport(header, req.GetForce())
	if s.imports.recordPart(from, description, header.GetRelease(), time.Now()) {
		admin, _ := s.machine.Trust().TechnicianOfNode(from)
		s.recordAuditEvent(admin, from, description)
	}
	return header, nil
}
