package directory

import (
	"cmp"
	"context"
	"math"
	"slices"
	"strings"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/api/warren/fleet/v1/fleetv1connect"
	"warren/consensus/trust"
	"warren/fleet/catalog"
	"warren/fleet/search"
	"warren/node/client"
	"warren/node/controller"
	"warren/node/fault"
	"warren/node/presence"
)

// A search covers three kinds of devices:
//
//   - Members of the mesh. Their records (name, tags, site) are in this machine's trust log.
//   - Agentless devices, such as switches, which are polled. They are mirrored from a controller.
//   - Device sets: the sensors or virtual machines behind one broker or account. A controller
//     searches these, and its results are merged in.
//
// A query may need a device's record, its summary (a short inventory, mirrored here), or its whole
// inventory, which only controllers have. search.Record and search.Summary are the first two of
// these rising levels. A device is undecided if the query needs a field that is unknown for it.

// Values of the parameter "required": whether a request fails without a controller's response.
const (
	responseRequired = true
	responseOptional = false
)

// Values of runSearch's parameter includeAgentless.
const (
	allDevices  = true
	membersOnly = false
)

// Timeouts of requests to a controller.
const (
	// OptionalWait applies if a search can do without the response.
	OptionalWait = 3 * time.Second
	// RequiredWait applies if a search needs the response.
	RequiredWait = 15 * time.Second
)

// Finder searches for devices on behalf of one request. It fetches from the controllers only what
// that request needs.
type Finder struct {
	devices *Devices
	catalog fleetv1connect.CatalogServiceClient
	mirrors *mirrors
	// ExpectsDevices makes an unknown name count as a missing device even if no controller can say
	// whether it is a saved search.
	ExpectsDevices bool
	// OptionalWait, unless 0, overrides the constant OptionalWait.
	OptionalWait time.Duration
	// Saved are the queries of the saved searches by name; nil until they are read.
	Saved map[string]string
	// Undecided counts the machines that were left out because a field is unknown.
	Undecided uint32

	// controllerErr is why the controllers cannot be queried: the caller may not, or none
	// responded.
	controllerErr error
	// optionalTimedOut is true if controllerErr comes from the short timeout, so that the long one
	// may help.
	optionalTimedOut bool
	// neededController is true once the request has needed a response from a controller.
	neededController bool
	// summaries covers members and agentless devices. It is nil until it is fetched.
	summaries *search.Summaries
	// agentless covers at least the agentless devices. It is nil until it is fetched.
	agentless *search.Summaries
}

// Finder returns a Finder for the local caller in ctx.
func (dir *Devices) Finder(ctx context.Context) *Finder {
	f := &Finder{devices: dir, mirrors: &dir.mirrors}
	f.catalog, f.controllerErr = controller.ClientFor(ctx, dir.Caller, dir.Controllers, fleetv1connect.NewCatalogServiceClient)
	return f
}

// Search searches the members, using the data that the local caller in ctx may read.
func (dir *Devices) Search(ctx context.Context, req *fleetv1.SearchRequest) (*fleetv1.SearchResponse, error) {
	return dir.Finder(ctx).runSearch(ctx, req, membersOnly)
}

// SearchAll searches all kinds of devices for the local caller in ctx, unless the request asks for
// members only.
func (dir *Devices) SearchAll(ctx context.Context, req *fleetv1.SearchRequest) (*fleetv1.SearchResponse, error) {
	return dir.Finder(ctx).runSearch(ctx, req, !req.GetMembersOnly())
}

// SearchThrough searches the members, using the data that the client c may read. It is for requests
// that have no local caller.
func (dir *Devices) SearchThrough(ctx context.Context, c fleetv1connect.CatalogServiceClient, req *fleetv1.SearchRequest) (*fleetv1.SearchResponse, error) {
	return (&Finder{devices: dir, catalog: c, mirrors: &mirrors{}}).runSearch(ctx, req, membersOnly)
}

// SearchAllThrough searches all kinds of devices, using the data that the client c may read.
func (dir *Devices) SearchAllThrough(ctx context.Context, c fleetv1connect.CatalogServiceClient, req *fleetv1.SearchRequest) (*fleetv1.SearchResponse, error) {
	return (&Finder{devices: dir, catalog: c, mirrors: &mirrors{}, OptionalWait: RequiredWait}).runSearch(ctx, req, allDevices)
}

// callController runs call with a timeout, and stores its error in f.controllerErr. After a failure
// it does nothing, unless an optional call has timed out and this call is required.
func (f *Finder) callController(ctx context.Context, required bool, call func(context.Context) error) {
	f.neededController = true
	longerWaitMayHelp := required && f.optionalTimedOut
	if f.controllerErr != nil && !longerWaitMayHelp {
		return
	}

	timeout := cmp.Or(f.OptionalWait, OptionalWait)
	if required {
		timeout = RequiredWait
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	f.controllerErr = call(ctx)
	f.optionalTimedOut = false
	if f.controllerErr != nil && ctx.Err() != nil {
		f.optionalTimedOut = !required
		f.controllerErr = fault.New(fault.Unavailable, "no controller answered within %s", timeout).Try("warren status").Says(fault.NoController)
	}
}

// attachSummaries sets each device's Summary. A failure to fetch them is an error only if required.
func (f *Finder) attachSummaries(ctx context.Context, devices []search.Device, required bool) error {
	if f.summaries == nil {
		f.callController(ctx, required, func(ctx context.Context) (err error) {
			f.summaries, err = f.mirrors.all.Fetch(ctx, f.catalog)
			return err
		})
	}

	switch {
	case f.summaries != nil:
		for i := range devices {
			if s := f.summaries.ByNode[devices[i].Record.GetId()]; s != nil || !devices[i].Agentless() { // a device of a device set brings its own summary
				devices[i].Summary = s
			}
		}
	case required:
		return f.explainControllerErr("this search needs the machines' inventories")
	}
	return nil
}

// explainControllerErr returns f.controllerErr prefixed with need, which says why a controller is
// needed.
func (f *Finder) explainControllerErr(need string) error {
	cause := fault.Of(f.controllerErr)
	return fault.New(cause.Kind, "%s, but %s", need, cause.Message).Try("%s", cause.Hint).Because(cause.Reason).Says(cause.Said.Code, cause.Said.Args...)
}

// All returns the machines of the mesh sorted by name, including revoked machines.
func (f *Finder) All(ctx context.Context) []search.Device {
	f.devices.Peers.LookFirst(ctx) // finds out who is online
	all := f.Known()
	f.addControllersPresence(ctx, all)
	return all
}

// Known returns the machines of the mesh with their last known online states. It sends no request.
func (f *Finder) Known() []search.Device {
	log := f.devices.visibleLog()
	onlineStates := f.devices.Peers.Sight()
	var out []search.Device
	for d := range log.Devices() {
		out = append(out, search.Device{Record: searchRecord(log, d, onlineStates)})
	}
	return out
}

// Records returns the records of the machines that Known returns.
func (dir *Devices) Records() (records []*fleetv1.DeviceRecord) {
	for _, d := range (&Finder{devices: dir}).Known() {
		records = append(records, d.Record)
	}
	return records
}

func searchRecord(log trust.Shown, d trust.Device, onlineStates presence.Sight) *fleetv1.DeviceRecord {
	return client.DeviceRecord(Describe(log, d, onlineStates))
}

// matchQuery evaluates an expression or free text, and returns a verdict for each device.
func (f *Finder) matchQuery(ctx context.Context, text string, devices []search.Device) ([]search.Verdict, error) {
	q, err := search.Compile(text)
	if err != nil {
		return nil, err
	}

	// A query may read more than it needs: free text uses summaries, but finds names without them.
	if q.Reads >= search.Summary {
		if err := f.attachSummaries(ctx, devices, q.Needs >= search.Summary); err != nil {
			return nil, err
		}
	}

	if q.Needs > search.Summary {
		return f.matchOnController(ctx, text, devices)
	}
	return q.Match(ctx, devices...)
}

// matchOnController has a controller evaluate an expression that needs more than the summaries.
func (f *Finder) matchOnController(ctx context.Context, text string, devices []search.Device) ([]search.Verdict, error) {
	var out []search.Verdict
	for part := range slices.Chunk(devices, catalog.MaxMatch) {
		req := &fleetv1.MatchRequest{Expression: text}
		for _, d := range part {
			req.Records = append(req.Records, d.Record)
		}

		var res *fleetv1.MatchResponse
		f.callController(ctx, responseRequired, func(ctx context.Context) (err error) {
			res, err = f.catalog.Match(ctx, req)
			return err
		})
		if f.controllerErr != nil {
			return nil, f.controllerErr
		}

		for _, d := range part {
			switch id := d.Record.GetId(); {
			case slices.Contains(res.GetMatching(), id):
				out = append(out, search.Yes)
			case slices.Contains(res.GetUndecided(), id):
				out = append(out, search.Undecided)
			default:
				out = append(out, search.No)
			}
		}
	}
	return out, nil
}

// keepMatching returns the devices that match, and counts the undecided devices in f.Undecided.
func (f *Finder) keepMatching(devices []search.Device, verdicts []search.Verdict) []search.Device {
	var out []search.Device
	for i, d := range devices {
		switch {
		case verdicts[i] == search.Yes:
			out = append(out, d)
		case d.Agentless() && d.Summary.GetInventory() != nil:
			continue // not undecided: its inventory is complete, so the field does not apply
		case verdicts[i] == search.Undecided && !d.Record.GetRevoked() && d.Record.GetRole() != client.RoleClient:
			f.Undecided++
		}
	}
	return out
}

// Filter keeps the devices that match an expression, a saved search or free text.
func (f *Finder) Filter(ctx context.Context, query string, devices []search.Device) ([]search.Device, error) {
	saved, err := f.savedQuery(ctx, query, responseOptional)
	if err != nil {
		return nil, err
	}

	query = cmp.Or(saved, query)
	verdicts, err := f.matchQuery(ctx, query, devices)
	if err != nil {
		return nil, err
	}

	devices = f.keepMatching(devices, verdicts)
	isEmptyTextSearch := len(devices) == 0 && query != "" && !search.IsExpression(query)
	if isEmptyTextSearch && fault.KindOf(f.controllerErr) == fault.Unavailable {
		return nil, f.explainControllerErr("no machine's record matches; an inventory or a saved search might")
	}
	return devices, nil
}

// runSearch applies the request's selector (names, tags and the like) and then its query, and
// returns counts or a page of hits. includeAgentless adds agentless devices and device sets.
func (f *Finder) runSearch(ctx context.Context, req *fleetv1.SearchRequest, includeAgentless bool) (_ *fleetv1.SearchResponse, err error) {
	var counter *search.Counter
	if req.GetCountBy() != "" {
		if counter, err = search.NewCounter(req.GetCountBy()); err != nil {
			return nil, err
		}
	}

	// Apply the selector here. setQuery becomes the part of it that concerns device sets, if any.
	out := &fleetv1.SearchResponse{}
	devices := f.All(ctx)
	var setQuery *fleetv1.FindRequest
	if includeAgentless {
		devices, out.NoAgentless = f.WithAgentless(ctx, devices)
	}
	switch selector := req.GetSelector(); {
	case includeAgentless:
		devices, setQuery, err = f.splitSelector(ctx, selector, devices)
	case len(selector) > 0:
		devices, err = f.Selected(ctx, selector, devices)
	}
	if err != nil {
		return nil, err
	}

	// Apply the query.
	if onlyDeviceSets := req.GetOnlyMany(); onlyDeviceSets {
		devices = nil
		f.Undecided = 0
	}
	if devices, err = f.Filter(ctx, req.GetQuery(), devices); err != nil {
		return nil, err
	}

	counted := devices
	if !asksForRevoked(cmp.Or(f.Saved[req.GetQuery()], req.GetQuery()), req.GetCountBy()) {
		counted = slices.DeleteFunc(slices.Clone(devices), func(d search.Device) bool { return d.Record.GetRevoked() })
	}
	out.Total = uint32(len(counted))
	out.Revoked = uint32(len(devices) - len(counted))
	out.Undecided = f.Undecided

	// Have a controller search the device sets.
	skip := int(req.GetOffset())
	fromSets := &fleetv1.FindResponse{}
	omitDeviceSets := req.GetWithoutMany()
	if setQuery != nil && !omitDeviceSets {
		setQuery.Query = cmp.Or(f.Saved[req.GetQuery()], req.GetQuery())
		setQuery.CountBy = req.GetCountBy()
		setQuery.RecordsOnly = req.GetRecordsOnly()
		// At most len(devices) of the hits before the page are local, so the controller can skip
		// the rest. The remainder is skipped after the merge.
		setQuery.Offset = uint32(max(0, skip-len(devices)))
		skip -= int(setQuery.GetOffset())
		if req.GetLimit() > 0 {
			setQuery.Limit = uint32(min(int64(skip)+int64(req.GetLimit()), math.MaxUint32))
		}

		if fromSets, err = f.findOrNote(ctx, setQuery, out); err != nil {
			return nil, err
		}
		out.Total = out.GetTotal() + fromSets.GetTotal()
		out.Undecided = out.GetUndecided() + fromSets.GetUndecided()
	}

	// Merge both results into counts, or into one page sorted by name.
	if counter != nil {
		out.Counts, err = f.countDevices(ctx, counter, counted)
		out.Counts = search.MergeCounts(out.GetCounts(), fromSets.GetCounts())
	} else {
		if len(fromSets.GetDevices()) > 0 {
			devices = append(devices, devicesOf(fromSets)...)
			slices.SortStableFunc(devices, byName)
		}
		devices = devices[min(skip, len(devices)):]
		out.Hits, err = f.buildHits(ctx, req, devices[:min(uint32(len(devices)), cmp.Or(req.GetLimit(), math.MaxUint32))])
	}

	// Tell the user why inventories are missing.
	if f.summaries == nil && (f.agentless == nil || !req.GetRecordsOnly()) {
		out.NoInventory = f.noInventoryReason()
	}
	return out, err
}

// asksForRevoked reports whether a search is to count revoked machines: its query names them, or it
// counts by a field that sets them apart.
func asksForRevoked(query, countBy string) bool {
	field := strings.TrimPrefix(countBy, "device.")
	return field == "revoked" || field == "state" || strings.Contains(strings.ToLower(query), "revoked")
}

func (f *Finder) countDevices(ctx context.Context, counter *search.Counter, devices []search.Device) ([]*fleetv1.SearchCount, error) {
	if counter.Needs() > search.Record {
		if err := f.attachSummaries(ctx, devices, responseRequired); err != nil {
			return nil, err
		}
	}

	for i := range devices {
		counter.Add(&devices[i])
	}
	return counter.Counts(), nil
}

func (f *Finder) buildHits(ctx context.Context, req *fleetv1.SearchRequest, devices []search.Device) (out []*fleetv1.SearchHit, err error) {
	if req.GetRecordsOnly() {
		for _, d := range devices {
			out = append(out, &fleetv1.SearchHit{Record: d.Record})
		}
		return out, nil
	}

	if err := f.attachSummaries(ctx, devices, responseOptional); err != nil {
		return nil, err
	}

	encoder := search.NewEncoder(search.Summary)
	for _, d := range devices {
		mayReadAll := f.summaries != nil && f.summaries.All
		hit := f.buildHit(d, mayReadAll)
		if req.GetJson() && hit.GetInventoryState() == fleetv1.InventoryState_INVENTORY_STATE_REPORTED {
			if hit.InventoryJson, err = encoder.Encode(&d); err != nil {
				return nil, err
			}
		}
		out = append(out, hit)
	}
	return out, nil
}

// buildHit returns the search hit for d, with the state of its inventory. The caller has access to
// d if d has a summary or readable is true.
func (f *Finder) buildHit(d search.Device, readable bool) *fleetv1.SearchHit {
	out := &fleetv1.SearchHit{Record: d.Record, Summary: d.Summary}
	switch inv := d.Summary.GetInventory(); {
	case d.Record.GetRole() == client.RoleClient: // a stock WireGuard client
		out.InventoryState = fleetv1.InventoryState_INVENTORY_STATE_NO_AGENT
	case f.summaries == nil && f.controllerErr != nil && fault.KindOf(f.controllerErr) != fault.Denied:
		out.InventoryState = fleetv1.InventoryState_INVENTORY_STATE_NO_CONTROLLER
	case d.Record.GetRevoked(), d.Summary == nil && !readable:
		out.InventoryState = fleetv1.InventoryState_INVENTORY_STATE_NO_ACCESS
		out.Summary = nil
	case inv.GetSharing() == fleetv1.Sharing_SHARING_OFF:
		out.InventoryState = fleetv1.InventoryState_INVENTORY_STATE_NOT_SHARED
	case inv != nil:
		out.InventoryState = fleetv1.InventoryState_INVENTORY_STATE_REPORTED
	case d.Record.GetOwnership() == "byod":
		out.InventoryState = fleetv1.InventoryState_INVENTORY_STATE_NOT_ASKED
	default:
		out.InventoryState = fleetv1.InventoryState_INVENTORY_STATE_NOTHING_YET
	}
	return out
}

// Hit returns the search hit for a machine that Summarised has returned.
func (f *Finder) Hit(d search.Device) *fleetv1.SearchHit { return f.buildHit(d, f.summaries.All) }

// Inventory asks a controller for one machine's inventory.
func (f *Finder) Inventory(ctx context.Context, req *fleetv1.InventoryRequest) (res *fleetv1.InventoryResponse, _ error) {
	f.callController(ctx, responseRequired, func(ctx context.Context) (err error) {
		res, err = f.catalog.Inventory(ctx, req)
		return err
	})
	return res, f.controllerErr
}

// noInventoryReason returns the reason why a request to the controllers failed, or "" if none did.
func (f *Finder) noInventoryReason() string {
	if !f.neededController || f.controllerErr == nil {
		return ""
	}
	return fault.Of(f.controllerErr).Message
}
