package catalog

import (
	"cmp"
	"context"
	"net/http"
	"slices"

	"connectrpc.com/connect/v2"
	"google.golang.org/protobuf/proto"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/api/warren/fleet/v1/fleetv1connect"
	"warren/fleet"
	"warren/fleet/search"
	"warren/internal/rpc"
)

const (
	// MaxMatch bounds the records of one call of Match.
	MaxMatch = 200
	// pageSize bounds the machines in one answer.
	pageSize   = 1000
	maxMessage = 8 << 20
	// maxTerms bounds the groups and expressions of one call of Find.
	maxTerms = 1000
)

// service answers technicians.
type service struct{ *Catalog }

// Handler serves CatalogService, and other controllers below /peer/catalog.
func (c *Catalog) Handler() http.Handler {
	options := rpc.Options(rpc.ReadLimit(maxMessage), rpc.CompressFrom(32<<10))
	mux := http.NewServeMux()
	mux.Handle(rpc.Service(fleetv1connect.RegisterCatalogServiceHandler).Handler(service{c}, options))
	path, peers := rpc.Service(fleetv1connect.RegisterCatalogPeerServiceHandler).Handler(peerService{c}, options)
	mux.Handle(peerPrefix+path, http.StripPrefix(peerPrefix, peers))
	return mux
}

func (s service) scope(ctx context.Context) fleet.Scope {
	return s.currentRoster().Scope(rpc.RequestHeader(ctx))
}

// Summaries implements CatalogService.
func (s service) Summaries(ctx context.Context, req *fleetv1.SummariesRequest) (*fleetv1.SummariesResponse, error) {
	scope := s.scope(ctx)
	out := &fleetv1.SummariesResponse{All: scope.All}
	wanted := func(id string) bool { return (!req.GetAgentlessOnly() || fleet.SourceOf(id) != "") && scope.Has(id) }
	out.Cursor, out.More = s.changed(wanted, req.GetAfter(), func(m *machine) {
		if !m.listed.GetPolled().GetIsSource() {
			out.Summaries = append(out.Summaries, m.summary)
		}
	})
	for _, listed := range s.currentRoster().Agentless.Wire().GetDevices() {
		if id := listed.GetId(); listed.GetPolled().GetIsSource() && scope.Has(id) {
			out.Sources = append(out.Sources, recordOf(listed))
			out.ManyRevision = out.GetManyRevision() + s.setIndex.Revision(fleet.SourceOf(id))
		}
	}
	return out, nil
}

// Presence implements CatalogService.
func (s service) Presence(ctx context.Context, _ *fleetv1.PresenceRequest) (*fleetv1.PresenceResponse, error) {
	scope := s.scope(ctx)
	out := &fleetv1.PresenceResponse{States: map[string]string{}}
	for _, listed := range s.currentRoster().GetMachines() {
		if scope.Has(listed.GetId()) {
			out.States[listed.GetId()] = State(listed.GetPresence())
		}
	}
	return out, nil
}

// Find implements CatalogService.
func (s service) Find(ctx context.Context, req *fleetv1.FindRequest) (*fleetv1.FindResponse, error) {
	if len(req.GetGroups())+len(req.GetTerms()) > maxTerms {
		return nil, rpc.Refuse(connect.CodeInvalidArgument, "several requests", "a search may have at most %d groups and expressions", maxTerms)
	}
	scope := s.scope(ctx)
	out, err := s.setIndex.Find(ctx, req, scope.HasSource)
	for i, summary := range out.GetDevices() {
		out.Devices[i] = within(scope, summary)
	}
	return out, err
}

// within is a summary that names no member outside the scope.
func within(scope fleet.Scope, s *fleetv1.DeviceSummary) *fleetv1.DeviceSummary {
	if member := s.GetRecord().GetAgentless().GetMember(); member != "" && !scope.Has(member) {
		s = proto.CloneOf(s)
		s.Record.Agentless.Member = ""
	}
	return s
}

// changed shows a page of the wanted machines that changed after a cursor. It
// holds c.mu meanwhile.
func (c *Catalog) changed(wanted func(id string) bool, after *fleetv1.CatalogCursor, show func(*machine)) (next *fleetv1.CatalogCursor, more bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	next = &fleetv1.CatalogCursor{Version: c.version}
	var page []*machine
	for listed := range c.roster.Devices() {
		if id := listed.GetId(); wanted(id) {
			m := c.machines[id]
			page = append(page, m)
			next.Epoch = next.GetEpoch() + m.salt
		}
	}
	if after.GetEpoch() == next.GetEpoch() {
		page = slices.DeleteFunc(page, func(m *machine) bool { return m.version <= after.GetVersion() })
	}
	if more = len(page) > pageSize; more {
		slices.SortFunc(page, func(a, b *machine) int { return cmp.Compare(a.version, b.version) })
		page, next.Version = page[:pageSize], page[pageSize-1].version
	}
	for _, m := range page {
		show(m)
	}
	return next, more
}

// Inventory implements CatalogService.
func (s service) Inventory(ctx context.Context, req *fleetv1.InventoryRequest) (*fleetv1.InventoryResponse, error) {
	scope := s.scope(ctx)
	if !scope.Has(req.GetNode()) {
		return nil, rpc.Refuse(connect.CodePermissionDenied, "ask an admin for any right on it other than ping", "the policy does not let you read this machine's inventory")
	}
	depth := search.Packages
	if req.GetWithoutPackages() {
		depth = search.Lists
	}
	d, err := s.device(req.GetNode(), depth)
	if err != nil {
		return nil, err
	}
	out := &fleetv1.InventoryResponse{Summary: within(scope, d.Summary), Inventory: d.Inventory}
	if host := s.currentRoster().Agentless.Host(req.GetNode()); host != nil && scope.Has(host.GetId()) {
		out.Host = recordOf(host)
	}
	return out, nil
}

// device is what is held of a machine, with its packages if depth asks for them.
func (c *Catalog) device(id string, depth search.Depth) (d search.Device, err error) {
	if _, listed := c.member(id); listed == nil {
		return d, nil
	}
	d.Summary = c.describedSummary(id)
	d.OpenCVEs = func() search.CVEs { return c.openCVEs(id) }
	held, err := c.read(id, fleet.Inventory)
	if d.Inventory = held.GetInventory(); d.Inventory == nil || depth < search.Packages {
		return d, err
	}
	held, err = c.read(id, fleet.Packages)
	d.Inventory.Packages = held.GetInventory().GetPackages()
	d.Inventory.HasPackageSources = held.GetInventory().GetHasPackageSources()
	d.Inventory.RunningKernel = held.GetInventory().GetRunningKernel()
	d.Inventory.SandboxedApps = held.GetInventory().GetSandboxedApps()
	d.Inventory.Unread = append(d.Inventory.Unread, held.GetInventory().GetUnread()...)
	return d, err
}

// Match implements CatalogService.
func (s service) Match(ctx context.Context, req *fleetv1.MatchRequest) (*fleetv1.MatchResponse, error) {
	if len(req.GetRecords()) > MaxMatch {
		return nil, rpc.Refuse(connect.CodeInvalidArgument, "several requests", "at most %d machines are matched at once", MaxMatch)
	}
	select {
	case s.scans <- struct{}{}:
		defer func() { <-s.scans }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	q, err := search.Compile(req.GetExpression())
	if err != nil {
		return nil, err
	}
	out, scope := &fleetv1.MatchResponse{}, s.scope(ctx)
	for _, record := range req.GetRecords() {
		var d search.Device
		if scope.Has(record.GetId()) {
			d, err = s.device(record.GetId(), q.Reads)
		}
		if err != nil {
			return nil, err
		}
		d.Record = record
		switch verdicts, err := q.Match(ctx, d); {
		case err != nil:
			return nil, err
		case verdicts[0] == search.Yes:
			out.Matching = append(out.Matching, record.GetId())
		case verdicts[0] == search.Undecided:
			out.Undecided = append(out.Undecided, record.GetId())
		}
	}
	return out, nil
}
