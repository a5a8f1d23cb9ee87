package directory

import (
	"cmp"
	"context"
	"math"
	"slices"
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

// How long a controller may take where an answer can do without it, and where not.
const OptionalWait, RequiredWait = 3 * time.Second, 15 * time.Second

// Finder answers one request. It asks controllers only for what that needs.
type Finder struct {
	devices *Devices
	catalog fleetv1connect.CatalogServiceClient
	mirrors *mirrors
	// ExpectsDevices makes an unknown word a missing device even where no controller
	// tells whether it is a saved search.
	ExpectsDevices bool
	// OptionalWait, unless 0, replaces the constant.
	OptionalWait time.Duration
	// Saved are the queries of the saved searches by name; nil until they are read.
	Saved map[string]string
	// Undecided counts the machines that were left out because a field is unknown.
	Undecided uint32

	// blind is why controllers cannot be asked: the caller may not, or none answered.
	blind error
	// hurried tells that blind comes from a short wait, so that a longer one may help.
	hurried bool
	asked   bool
	// summaries are those of all devices, and agentless has at least those without an agent.
	summaries, agentless *search.Summaries
}

// Finder searches for the local caller of ctx.
func (x *Devices) Finder(ctx context.Context) *Finder {
	f := &Finder{devices: x, mirrors: &x.mirrors}
	f.catalog, f.blind = controller.ClientFor(ctx, x.Caller, x.Controllers, fleetv1connect.NewCatalogServiceClient)
	return f
}

// Search searches the members, with what the local caller of ctx may read of them.
func (x *Devices) Search(ctx context.Context, req *fleetv1.SearchRequest) (*fleetv1.SearchResponse, error) {
	return x.Finder(ctx).search(ctx, req, false)
}

// SearchAll is Search with the devices without an agent, unless the request leaves them out.
func (x *Devices) SearchAll(ctx context.Context, req *fleetv1.SearchRequest) (*fleetv1.SearchResponse, error) {
	return x.Finder(ctx).search(ctx, req, !req.GetMembersOnly())
}

// SearchThrough is Search with what c may read, where no local person asks.
func (x *Devices) SearchThrough(ctx context.Context, c fleetv1connect.CatalogServiceClient, req *fleetv1.SearchRequest) (*fleetv1.SearchResponse, error) {
	return (&Finder{devices: x, catalog: c, mirrors: &mirrors{}}).search(ctx, req, false)
}

// SearchAllThrough is SearchThrough with the devices without an agent.
func (x *Devices) SearchAllThrough(ctx context.Context, c fleetv1connect.CatalogServiceClient, req *fleetv1.SearchRequest) (*fleetv1.SearchResponse, error) {
	return (&Finder{devices: x, catalog: c, mirrors: &mirrors{}, OptionalWait: RequiredWait}).search(ctx, req, true)
}

// ask puts a question to a controller, unless one has failed already.
func (f *Finder) ask(ctx context.Context, required bool, question func(context.Context) error) {
	f.asked = true
	if f.blind != nil && (!required || !f.hurried) {
		return
	}
	wait := cmp.Or(f.OptionalWait, OptionalWait)
	if required {
		wait = RequiredWait
	}
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	f.blind = question(ctx)
	f.hurried = false
	if f.blind != nil && ctx.Err() != nil {
		f.hurried = !required
		f.blind = fault.New(fault.Unavailable, "no controller answered within %s", wait).Try("warren status")
	}
}

// summarise gives devices their summaries. Having none is an error only if required.
func (f *Finder) summarise(ctx context.Context, devices []search.Device, required bool) error {
	if f.summaries == nil {
		f.ask(ctx, required, func(ctx context.Context) (err error) {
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
		return f.refusal("this search needs the machines' inventories")
	}
	return nil
}

// refusal says what f.blind prevents.
func (f *Finder) refusal(need string) error {
	why := fault.Of(f.blind)
	return fault.New(why.Kind, "%s, but %s", need, why.Message).Try("%s", why.Hint).Because(why.Reason)
}

// All are the machines of the mesh by name, the revoked included.
func (f *Finder) All(ctx context.Context) []search.Device {
	f.devices.Peers.LookFirst(ctx)
	return f.Known()
}

// Known is All without asking anybody who is online.
func (f *Finder) Known() []search.Device {
	log := f.devices.log()
	seen := f.devices.Peers.Sight()
	var out []search.Device
	for d := range log.Devices() {
		out = append(out, search.Device{Record: searchRecord(log, d, seen)})
	}
	return out
}

func searchRecord(log trust.Shown, d trust.Device, seen presence.Sight) *fleetv1.DeviceRecord {
	return client.DeviceRecord(Describe(log, d, seen))
}

// judge gives the verdict of an expression or free text on each device.
func (f *Finder) judge(ctx context.Context, text string, devices []search.Device) ([]search.Verdict, error) {
	q, err := search.Compile(text)
	if err != nil {
		return nil, err
	}
	if q.Reads >= search.Summary {
		if err := f.summarise(ctx, devices, q.Needs >= search.Summary); err != nil {
			return nil, err
		}
	}
	if q.Needs > search.Summary {
		return f.judgeOnController(ctx, text, devices)
	}
	return q.Match(ctx, devices...)
}

func (f *Finder) judgeOnController(ctx context.Context, text string, devices []search.Device) ([]search.Verdict, error) {
	var out []search.Verdict
	for part := range slices.Chunk(devices, catalog.MaxMatch) {
		req := &fleetv1.MatchRequest{Expression: text}
		for _, d := range part {
			req.Records = append(req.Records, d.Record)
		}
		var res *fleetv1.MatchResponse
		f.ask(ctx, true, func(ctx context.Context) (err error) {
			res, err = f.catalog.Match(ctx, req)
			return err
		})
		if f.blind != nil {
			return nil, f.blind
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

// keep gives the devices that match, and counts the undecided.
func (f *Finder) keep(devices []search.Device, verdicts []search.Verdict) []search.Device {
	var out []search.Device
	for i, d := range devices {
		switch {
		case verdicts[i] == search.Yes:
			out = append(out, d)
		case d.Agentless() && d.Summary.GetInventory() != nil: // it has told all it can, so the field does not apply
		case verdicts[i] == search.Undecided && !d.Record.GetRevoked() && d.Record.GetRole() != client.RoleClient:
			f.Undecided++
		}
	}
	return out
}

// Filter keeps the devices that match an expression, a saved search or free text.
func (f *Finder) Filter(ctx context.Context, query string, devices []search.Device) ([]search.Device, error) {
	saved, err := f.savedQuery(ctx, query, false)
	if err != nil {
		return nil, err
	}
	query = cmp.Or(saved, query)
	verdicts, err := f.judge(ctx, query, devices)
	if err != nil {
		return nil, err
	}
	devices = f.keep(devices, verdicts)
	if len(devices) == 0 && query != "" && !search.IsExpression(query) && fault.KindOf(f.blind) == fault.Unavailable {
		return nil, f.refusal("no machine's record matches; an inventory or a saved search might")
	}
	return devices, nil
}

func (f *Finder) search(ctx context.Context, req *fleetv1.SearchRequest, agentless bool) (_ *fleetv1.SearchResponse, err error) {
	var counter *search.Counter
	if req.GetCountBy() != "" {
		if counter, err = search.NewCounter(req.GetCountBy()); err != nil {
			return nil, err
		}
	}
	out := &fleetv1.SearchResponse{}
	devices := f.All(ctx)
	setQuery := (*fleetv1.FindRequest)(nil)
	if agentless {
		devices, out.NoAgentless = f.WithAgentless(ctx, devices)
	}
	switch selector := req.GetSelector(); {
	case agentless:
		devices, setQuery, err = f.splitSelector(ctx, selector, devices)
	case len(selector) > 0:
		devices, err = f.Selected(ctx, selector, devices)
	}
	if err != nil {
		return nil, err
	}
	if req.GetOnlyMany() {
		devices = nil
		f.Undecided = 0
	}
	if devices, err = f.Filter(ctx, req.GetQuery(), devices); err != nil {
		return nil, err
	}
	out.Total = uint32(len(devices))
	out.Undecided = f.Undecided
	skip := int(req.GetOffset())
	found := &fleetv1.FindResponse{}
	if setQuery != nil && !req.GetWithoutMany() {
		setQuery.Query = cmp.Or(f.Saved[req.GetQuery()], req.GetQuery())
		setQuery.CountBy = req.GetCountBy()
		setQuery.RecordsOnly = req.GetRecordsOnly()
		// Of the hits that are skipped, all but len(devices) are certain to be the controller's.
		setQuery.Offset = uint32(max(0, skip-len(devices)))
		skip -= int(setQuery.GetOffset())
		if req.GetLimit() > 0 {
			setQuery.Limit = uint32(min(int64(skip)+int64(req.GetLimit()), math.MaxUint32))
		}
		if found, err = f.findOrNote(ctx, setQuery, out); err != nil {
			return nil, err
		}
		out.Total = out.GetTotal() + found.GetTotal()
		out.Undecided = out.GetUndecided() + found.GetUndecided()
	}
	if counter != nil {
		out.Counts, err = f.counts(ctx, counter, devices)
		out.Counts = search.MergeCounts(out.GetCounts(), found.GetCounts())
	} else {
		if len(found.GetDevices()) > 0 {
			devices = append(devices, devicesOf(found)...)
			slices.SortStableFunc(devices, byName)
		}
		devices = devices[min(skip, len(devices)):]
		out.Hits, err = f.hits(ctx, req, devices[:min(uint32(len(devices)), cmp.Or(req.GetLimit(), math.MaxUint32))])
	}
	if f.summaries == nil && (f.agentless == nil || !req.GetRecordsOnly()) {
		out.NoInventory = f.noInventory()
	}
	return out, err
}

func (f *Finder) counts(ctx context.Context, counter *search.Counter, devices []search.Device) ([]*fleetv1.SearchCount, error) {
	if counter.Needs() > search.Record {
		if err := f.summarise(ctx, devices, true); err != nil {
			return nil, err
		}
	}
	for i := range devices {
		counter.Add(&devices[i])
	}
	return counter.Counts(), nil
}

func (f *Finder) hits(ctx context.Context, req *fleetv1.SearchRequest, devices []search.Device) (out []*fleetv1.SearchHit, err error) {
	if req.GetRecordsOnly() {
		for _, d := range devices {
			out = append(out, &fleetv1.SearchHit{Record: d.Record})
		}
		return out, nil
	}
	if err := f.summarise(ctx, devices, false); err != nil {
		return nil, err
	}
	encoder := search.NewEncoder(search.Summary)
	for _, d := range devices {
		hit := f.hit(d, f.summaries != nil && f.summaries.All)
		if req.GetJson() && hit.GetInventoryState() == fleetv1.InventoryState_INVENTORY_STATE_REPORTED {
			if hit.InventoryJson, err = encoder.Encode(&d); err != nil {
				return nil, err
			}
		}
		out = append(out, hit)
	}
	return out, nil
}

// hit says what there is of d, which the caller may read if it has a summary or is readable.
func (f *Finder) hit(d search.Device, readable bool) *fleetv1.SearchHit {
	out := &fleetv1.SearchHit{Record: d.Record, Summary: d.Summary}
	switch inv := d.Summary.GetInventory(); {
	case d.Record.GetRole() == client.RoleClient:
		out.InventoryState = fleetv1.InventoryState_INVENTORY_STATE_NO_AGENT
	case f.summaries == nil && f.blind != nil && fault.KindOf(f.blind) != fault.Denied:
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

// Hit says what there is of a machine that Summarised has given.
func (f *Finder) Hit(d search.Device) *fleetv1.SearchHit { return f.hit(d, f.summaries.All) }

// Inventory asks a controller for one machine's inventory.
func (f *Finder) Inventory(ctx context.Context, req *fleetv1.InventoryRequest) (res *fleetv1.InventoryResponse, _ error) {
	f.ask(ctx, true, func(ctx context.Context) (err error) {
		res, err = f.catalog.Inventory(ctx, req)
		return err
	})
	return res, f.blind
}

// noInventory is why a question to the controllers went unanswered, if one did.
func (f *Finder) noInventory() string {
	if !f.asked || f.blind == nil {
		return ""
	}
	return fault.Of(f.blind).Message
}
