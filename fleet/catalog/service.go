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
	pageSize = 1000
	// maxMessage bounds a message to or from the catalogue's services, in bytes.
	maxMessage = 8 << 20
	// maxTerms bounds the groups and expressions of one call of Find.
	maxTerms = 1000
)

// service answers technicians.
type service struct{ *Catalog }

// Handler serves CatalogService to technicians, and CatalogPeerService to other controllers below
// /peer/catalog.
func (c *Catalog) Handler() http.Handler {
	options := rpc.Options(rpc.ReadLimit(maxMessage), rpc.CompressFrom(32<<10))
	mux := http.NewServeMux()
	mux.Handle(rpc.Service(fleetv1connect.RegisterCatalogServiceHandler).Handler(service{c}, options))
	path, peers := rpc.Service(fleetv1connect.RegisterCatalogPeerServiceHandler).Handler(peerService{c}, options)
	mux.Handle(peerPrefix+path, http.StripPrefix(peerPrefix, peers))
	return mux
}

func (s service) callerScope(ctx context.Context) fleet.Scope {
	return s.currentRoster().Scope(rpc.RequestHeader(ctx))
}

// Summaries implements CatalogService. It returns a page of the summaries that have changed since
// the cursor. For each device set it returns only the source's record, and Find returns the
// devices.
func (s service) Summaries(ctx context.Context, req *fleetv1.SummariesRequest) (*fleetv1.SummariesResponse, error) {
	scope := s.callerScope(ctx)
	out := &fleetv1.SummariesResponse{All: scope.All}
	// Only the ID of a device without an agent names a source.
	wanted := func(id string) bool { return (!req.GetAgentlessOnly() || fleet.SourceOf(id) != "") && scope.Has(id) }
	out.Cursor, out.More = s.visitChanged(wanted, req.GetAfter(), func(m *machine) {
		if !m.row.GetPolled().GetIsSource() {
			out.Summaries = append(out.Summaries, m.summary)
		}
	})

	for _, row := range s.currentRoster().Agentless.SourceList().GetDevices() {
		if id := row.GetId(); row.GetPolled().GetIsSource() && scope.Has(id) {
			out.Sources = append(out.Sources, recordOf(row))
			// ManyRevision changes whenever one of the readable device sets does.
			out.ManyRevision = out.GetManyRevision() + s.setIndex.Revision(fleet.SourceOf(id))
		}
	}
	return out, nil
}

// Presence implements CatalogService.
func (s service) Presence(ctx context.Context, _ *fleetv1.PresenceRequest) (*fleetv1.PresenceResponse, error) {
	scope := s.callerScope(ctx)
	out := &fleetv1.PresenceResponse{States: map[string]string{}}
	for _, row := range s.currentRoster().GetMachines() {
		if scope.Has(row.GetId()) {
			out.States[row.GetId()] = FormatPresence(row.GetPresence())
		}
	}
	return out, nil
}

// Find implements CatalogService. It searches the devices of the device sets.
func (s service) Find(ctx context.Context, req *fleetv1.FindRequest) (*fleetv1.FindResponse, error) {
	if len(req.GetGroups())+len(req.GetTerms()) > maxTerms {
		return nil, rpc.Refuse(connect.CodeInvalidArgument, "several requests", "a search may have at most %d groups and expressions", maxTerms)
	}
	scope := s.callerScope(ctx)
	out, err := s.setIndex.Find(ctx, req, scope.HasSource)
	for i, summary := range out.GetDevices() {
		out.Devices[i] = hideUnreadableMember(scope, summary)
	}
	return out, err
}

// hideUnreadableMember returns a virtual machine's summary without the member that runs on it, if
// that member is outside the scope. It returns any other summary as it is.
func hideUnreadableMember(scope fleet.Scope, s *fleetv1.DeviceSummary) *fleetv1.DeviceSummary {
	if member := s.GetRecord().GetAgentless().GetMember(); member != "" && !scope.Has(member) {
		s = proto.CloneOf(s)
		s.Record.Agentless.Member = ""
	}
	return s
}

// visitChanged calls visit for one page of the wanted machines that have changed since the cursor
// after. It holds c.mu meanwhile, and returns the cursor for the next page.
//
// A cursor's epoch is the sum of the wanted machines' salts. So when the set of machines changes,
// or this controller restarts, the cursor no longer matches and all machines are visited again.
func (c *Catalog) visitChanged(wanted func(id string) bool, after *fleetv1.CatalogCursor, visit func(*machine)) (next *fleetv1.CatalogCursor, more bool) {
	c.mu.Lock()
	defer c.mu.Unlock()

	next = &fleetv1.CatalogCursor{Version: c.version}
	var page []*machine
	for row := range c.roster.Devices() {
		if id := row.GetId(); wanted(id) {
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
		visit(m)
	}
	return next, more
}

// Inventory implements CatalogService. It returns one device's summary and inventory.
func (s service) Inventory(ctx context.Context, req *fleetv1.InventoryRequest) (*fleetv1.InventoryResponse, error) {
	scope := s.callerScope(ctx)
	if !scope.Has(req.GetNode()) {
		return nil, rpc.Refuse(connect.CodePermissionDenied, "ask an admin for any right on it other than ping", "the policy does not let you read this machine's inventory")
	}

	depth := search.Packages
	if req.GetWithoutPackages() {
		depth = search.Lists
	}
	d, err := s.readDevice(req.GetNode(), depth)
	if err != nil {
		return nil, err
	}

	out := &fleetv1.InventoryResponse{Summary: hideUnreadableMember(scope, d.Summary), Inventory: d.Inventory}
	if host := s.currentRoster().Agentless.Host(req.GetNode()); host != nil && scope.Has(host.GetId()) {
		out.Host = recordOf(host)
	}
	return out, nil
}

// readDevice returns a device's summary and inventory, and its packages if depth asks for them. The
// result is empty if id is not in the roster.
func (c *Catalog) readDevice(id string, depth search.Depth) (d search.Device, err error) {
	if _, row := c.findMachine(id); row == nil {
		return d, nil
	}

	d.Summary = c.summaryWithValues(id)
	d.OpenCVEs = func() search.CVEs { return c.openCVEs(id) }
	stored, err := c.readLane(id, fleet.Inventory)
	if d.Inventory = stored.GetInventory(); d.Inventory == nil || depth < search.Packages {
		return d, err
	}

	stored, err = c.readLane(id, fleet.Packages)
	d.Inventory.Packages = stored.GetInventory().GetPackages()
	d.Inventory.HasPackageSources = stored.GetInventory().GetHasPackageSources()
	d.Inventory.RunningKernel = stored.GetInventory().GetRunningKernel()
	d.Inventory.SandboxedApps = stored.GetInventory().GetSandboxedApps()
	d.Inventory.Unread = append(d.Inventory.Unread, stored.GetInventory().GetUnread()...)
	return d, err
}

// Match implements CatalogService. It evaluates a search expression for each of the request's
// records, together with the stored inventory if the caller may read it.
func (s service) Match(ctx context.Context, req *fleetv1.MatchRequest) (*fleetv1.MatchResponse, error) {
	if len(req.GetRecords()) > MaxMatch {
		return nil, rpc.Refuse(connect.CodeInvalidArgument, "several requests", "at most %d machines are matched at once", MaxMatch)
	}

	select {
	case s.scanSlots <- struct{}{}:
		defer func() { <-s.scanSlots }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}

	q, err := search.Compile(req.GetExpression())
	if err != nil {
		return nil, err
	}

	out, scope := &fleetv1.MatchResponse{}, s.callerScope(ctx)
	for _, record := range req.GetRecords() {
		var d search.Device
		if scope.Has(record.GetId()) {
			d, err = s.readDevice(record.GetId(), q.Reads)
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
