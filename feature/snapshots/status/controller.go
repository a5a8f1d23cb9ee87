package status

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/http"
	"net/http/httputil"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	fleetv1 "warren/api/warren/fleet/v1"
	snapshotv1 "warren/api/warren/snapshot/v1"
	"warren/api/warren/snapshot/v1/snapshotv1connect"
	"warren/consensus/document"
	"warren/consensus/trust"
	"warren/feature/snapshots/member"
	"warren/feature/snapshots/signed"
	"warren/internal/rpc"
	"warren/mesh/identity"
	"warren/node/controller"
	"warren/node/fault"
	"warren/node/host"
	"warren/node/peertls"
)

const reportsFile = "reports"

// Controller is this machine's part as one.
type Controller struct {
	member *member.Member
	host   host.Controller
	// started is when this controller began to take reports.
	started time.Time

	mu       sync.Mutex
	reports  Reports
	unsaved  bool
	set      *signed.Set
	sequence uint64
	uncopied error
	// omissions are what the last backup of this controller lacks.
	omissions []string
}

// New reads the reports that were kept.
func New(m *member.Member) *Controller {
	c := &Controller{member: m, host: m.Host.Controller, started: time.Now(), reports: Reports{}, set: &signed.Set{}}
	var kept snapshotv1.Reports
	m.Load(reportsFile, &kept)
	for text, r := range kept.GetByNode() {
		if id, err := identity.ParseNodeID(text); err == nil {
			c.reports[id] = r
		}
	}
	return c
}

// Routes are what it answers members.
func (c *Controller) Routes() []controller.Route {
	_, service := rpc.Service(snapshotv1connect.RegisterStatusServiceHandler).Handler(c, controller.BulkOptions()...)
	return []controller.Route{
		{Path: snapshotv1connect.StatusServiceSyncProcedure, Access: controller.Members, Handler: service},
		{Path: snapshotv1connect.StatusServiceListProcedure, Access: controller.People, Handler: service},
		{Path: member.RelayPath + "{node}/{path...}", Access: controller.People, Handler: http.HandlerFunc(c.relay)},
	}
}

func (c *Controller) documents() (*signed.Set, uint64) {
	all := c.host.Documents()
	c.mu.Lock()
	defer c.mu.Unlock()
	if all.Sequence() > c.sequence {
		c.set, c.sequence = signed.Read(all.Newest()), all.Sequence()
	}
	return c.set, c.sequence
}

// Sync implements StatusService.
func (c *Controller) Sync(ctx context.Context, r *snapshotv1.Report) (*snapshotv1.Assignment, error) {
	from, _ := peertls.PeerFrom(ctx)
	log := c.member.Trust()
	d, _ := log.Device(from.ID)
	set, sequence := c.documents()
	versions := set.For(d, log)
	c.keep(d, r, set, len(versions) > 0)
	out := &snapshotv1.Assignment{Sequence: sequence, Unchanged: bytes.Equal(signed.Digest(versions), r.GetHeld())}
	for _, v := range versions {
		if !out.GetUnchanged() {
			out.Documents = append(out.Documents, signed.Encode(v))
		}
	}
	return out, nil
}

// keep stores the parts of a report that concern the sender's own plans and stores.
func (c *Controller) keep(d trust.Device, r *snapshotv1.Report, set *signed.Set, concerned bool) {
	next := &snapshotv1.Report{Held: r.GetHeld()[:min(len(r.GetHeld()), 64)], Made: r.GetMade(), Attempts: map[string]*snapshotv1.Attempt{}, Stores: map[string]*snapshotv1.StoreReport{}}
	for _, p := range set.Plans {
		if a := r.GetAttempts()[p.GetName()]; a != nil && p.Selects(d) {
			next.Attempts[p.GetName()] = &snapshotv1.Attempt{Time: a.GetTime(), Error: fmt.Sprintf("%.1200s", a.GetError())}
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	old := c.reports[d.ID]
	// A report that is a little older has arrived out of order. A larger gap is a clock that was set back.
	if behind := old.GetMade() - r.GetMade(); behind > 0 && behind < time.Minute.Nanoseconds() {
		return
	}
	for _, st := range set.Stores {
		// A store that has just started, or has lost its disk, does not say what it holds.
		said, before := r.GetStores()[st.GetName()], old.GetStores()[st.GetName()]
		if said.GetProblem() != "" && len(said.GetHoldings()) == 0 {
			said.Holdings = before.GetHoldings()
		}
		if report := cmp.Or(said, before); report != nil && st.Member == d.ID {
			next.Stores[st.GetName()] = report
		}
	}
	if !concerned && len(r.GetHeld()) == 0 {
		delete(c.reports, d.ID)
		c.unsaved = c.unsaved || old != nil
		return
	}
	same := &snapshotv1.Report{Attempts: old.GetAttempts(), Stores: old.GetStores(), Held: old.GetHeld(), Made: next.GetMade()}
	c.reports[d.ID] = next
	c.unsaved = c.unsaved || !proto.Equal(same, next)
}

// All is the list for everybody's machines.
func (c *Controller) All(now time.Time) *snapshotv1.ListResponse {
	set, _ := c.documents()
	c.mu.Lock()
	reports := maps.Clone(c.reports)
	c.mu.Unlock()
	out := List(set, c.member.Trust(), reports, c.offlineStores(set), now)
	if drills := c.host.Documents().History(document.Drill, ""); len(drills) > 0 {
		if last := (&snapshotv1.DrillRecord{}); !drills[0].Deleted && proto.Unmarshal(drills[0].Body, last) == nil {
			out.LastDrill = last
		}
	}
	return out
}

// offlineStores has the members of stores that this controller knows to be offline.
func (c *Controller) offlineStores(set *signed.Set) map[identity.NodeID]bool {
	offline := map[identity.NodeID]bool{}
	roster := c.host.Roster()
	for _, st := range set.Stores {
		offline[st.Member] = roster.Machine(st.GetNode()).GetPresence() == fleetv1.Presence_PRESENCE_OFFLINE
	}
	return offline
}

// List implements StatusService.
func (c *Controller) List(ctx context.Context, _ *snapshotv1.ListRequest) (*snapshotv1.ListResponse, error) {
	scope := c.host.Roster().Scope(rpc.RequestHeader(ctx))
	out := c.All(time.Now())
	if scope.Admin || scope.All && scope.Name == "" {
		return out, nil
	}
	out.Stores = nil
	out.Rows = slices.DeleteFunc(out.GetRows(), func(r *snapshotv1.Row) bool { return !scope.Has(r.GetNode()) || !scope.HasCustomer(r.GetCustomer()) })
	out.ControllerCopies = slices.DeleteFunc(out.GetControllerCopies(), func(c *snapshotv1.ControllerCopy) bool { return !scope.Has(c.GetStoreNode()) })
	if drill := out.GetLastDrill(); drill != nil && scope.Confined() {
		out.LastDrill = &snapshotv1.DrillRecord{Time: drill.GetTime(), Made: drill.GetMade()}
	}
	return out, nil
}

// relay passes a technician's signed request on to a store that the policy keeps them from. It
// passes on nothing that the store would answer because a controller asks, except to admins.
func (c *Controller) relay(w http.ResponseWriter, r *http.Request) {
	path := "/" + r.PathValue("path")
	forAdmins := r.Method == http.MethodGet && strings.HasPrefix(path, member.CopiesPath) && c.host.Roster().Scope(r.Header).Admin
	if !forAdmins && !slices.Contains([]string{
		snapshotv1connect.StoreServicePrepareProcedure, snapshotv1connect.StoreServiceVerifyProcedure,
		snapshotv1connect.StoreServiceBrowseProcedure, snapshotv1connect.StoreServiceAdmitProcedure,
	}, path) {
		controller.Refuse(w, r, fault.New(fault.Denied, "a controller does not pass that on to a store"))
		return
	}
	(&httputil.ReverseProxy{
		Rewrite: func(p *httputil.ProxyRequest) {
			p.Out.URL.Scheme = "http"
			p.Out.URL.Host = r.PathValue("node")
			p.Out.URL.Path = path
			p.Out.URL.RawPath = ""
		},
		Transport: controller.RoundTripper(c.member.Do),
		ErrorHandler: func(w http.ResponseWriter, r *http.Request, err error) {
			rpc.WriteError(w, r, fault.Wire(fault.New(fault.Unavailable, "the store does not answer").Try("again when its machine is online")))
		},
	}).ServeHTTP(w, r)
}

func (c *Controller) save() {
	c.mu.Lock()
	var all *snapshotv1.Reports
	if c.unsaved {
		all, c.unsaved = &snapshotv1.Reports{ByNode: map[string]*snapshotv1.Report{}}, false
		for id, r := range c.reports {
			all.ByNode[id.String()] = r
		}
	}
	c.mu.Unlock()
	if all != nil {
		c.member.Save(reportsFile, all)
	}
}
