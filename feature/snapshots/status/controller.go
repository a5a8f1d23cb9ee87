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
	"warren/node/problem"
)

const (
	// reportsFile is the state file with the last report of each member.
	reportsFile = "reports"
	// heldCopiesFile is the state file that lists the backups of this controller which members
	// hold.
	heldCopiesFile = "holders"
)

// Controller implements StatusService on a machine that is a controller.
type Controller struct {
	member *member.Member
	host   host.Controller
	// startedAt is when this controller began to accept reports.
	startedAt time.Time

	mu      sync.Mutex
	reports Reports
	// unsaved is set while reports differs from reportsFile.
	unsaved bool
	// set caches the decoded backup documents. sequence is the sequence number of the documents
	// from which set was decoded.
	set      *signed.Set
	sequence uint64
	// copyErr is the reason why a store has had no backup of this controller for too long, or nil.
	copyErr error
	// copyOmissions describe the files that the last backup of this controller lacks.
	copyOmissions []string
	// heldCopies is the content of heldCopiesFile. copyObstacles are the reasons why members have
	// no current backup of this controller. Only RunCopies replaces the two.
	heldCopies    *snapshotv1.HeldCopies
	copyObstacles []string
	// newerBackupProblems is the last result of copyPlacer.newerBackupProblems.
	newerBackupProblems []problem.Problem
}

// New loads the saved reports. It starts nothing.
func New(m *member.Member) *Controller {
	c := &Controller{member: m, host: m.Host.Controller, startedAt: time.Now(), reports: Reports{}, set: &signed.Set{}, heldCopies: &snapshotv1.HeldCopies{}}
	m.Load(heldCopiesFile, c.heldCopies)

	var saved snapshotv1.Reports
	m.Load(reportsFile, &saved)
	for idText, report := range saved.GetByNode() {
		if id, err := identity.ParseNodeID(idText); err == nil {
			c.reports[id] = report
		}
	}
	return c
}

// Routes returns the routes that the controller serves to members and technicians.
func (c *Controller) Routes() []controller.Route {
	_, service := rpc.Service(snapshotv1connect.RegisterStatusServiceHandler).Handler(c, controller.BulkOptions()...)
	return []controller.Route{
		{Path: snapshotv1connect.StatusServiceSyncProcedure, Access: controller.Members, Handler: service},
		{Path: snapshotv1connect.StatusServiceListProcedure, Access: controller.People, Handler: service},
		{Path: snapshotv1connect.StatusServiceCopiesProcedure, Access: controller.Admins, Handler: service},
		{Path: member.RelayPath + "{node}/{path...}", Access: controller.People, Handler: http.HandlerFunc(c.relayToStore)},
	}
}

// documents returns all backup documents that the controller has, and their sequence number.
func (c *Controller) documents() (*signed.Set, uint64) {
	all := c.host.Documents()
	c.mu.Lock()
	defer c.mu.Unlock()
	if all.Sequence() > c.sequence {
		c.set = signed.NewSet(all.Newest())
		c.sequence = all.Sequence()
	}
	return c.set, c.sequence
}

// Sync implements StatusService. It records the caller's report, and answers with the caller's
// documents unless the caller holds them already.
func (c *Controller) Sync(ctx context.Context, report *snapshotv1.Report) (*snapshotv1.Assignment, error) {
	from, _ := peertls.PeerFrom(ctx)
	log := c.member.Trust()
	sender, _ := log.Device(from.ID)
	set, sequence := c.documents()
	versions := set.DocumentsFor(sender, log)

	c.recordReport(sender, report, set, len(versions) > 0)
	assignment := &snapshotv1.Assignment{Sequence: sequence, Unchanged: bytes.Equal(signed.Digest(versions), report.GetHeld())}
	if !assignment.GetUnchanged() {
		for _, version := range versions {
			assignment.Documents = append(assignment.Documents, signed.Encode(version))
		}
	}
	return assignment, nil
}

// recordReport stores the parts of a report that are about the sender's own plans and stores.
// needsDocuments says whether any document concerns the sender. The report of a sender that neither
// needs nor holds documents is deleted.
func (c *Controller) recordReport(sender trust.Device, report *snapshotv1.Report, set *signed.Set, needsDocuments bool) {
	const maxDigestBytes = 64
	// Held is the digest of the documents that the sender holds.
	digest := report.GetHeld()
	next := &snapshotv1.Report{
		Held:     digest[:min(len(digest), maxDigestBytes)],
		Made:     report.GetMade(),
		Attempts: map[string]*snapshotv1.Attempt{},
		Stores:   map[string]*snapshotv1.StoreReport{},
	}
	for _, plan := range set.Plans {
		if attempt := report.GetAttempts()[plan.GetName()]; attempt != nil && plan.Selects(sender) {
			next.Attempts[plan.GetName()] = &snapshotv1.Attempt{Time: attempt.GetTime(), Error: fmt.Sprintf("%.1200s", attempt.GetError())}
		}
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	old := c.reports[sender.ID]
	// Drop a report that is slightly older than the stored one, since it has arrived out of order.
	// A larger gap means that the sender's clock was set back.
	if behind := old.GetMade() - report.GetMade(); behind > 0 && behind < time.Minute.Nanoseconds() {
		return
	}

	for _, store := range set.Stores {
		// A store that has just started, or has lost its disk, does not report its holdings, so
		// keep the previous ones.
		reported := report.GetStores()[store.GetName()]
		previous := old.GetStores()[store.GetName()]
		if reported.GetProblem() != "" && len(reported.GetHoldings()) == 0 {
			reported.Holdings = previous.GetHoldings()
		}
		clampCopyTime(reported.GetControllerCopy(), previous.GetControllerCopy(), time.Now())
		// Only the machine that runs a store may report on it. If that machine omits the store, the
		// previous report stays.
		if latest := cmp.Or(reported, previous); latest != nil && store.Member == sender.ID {
			next.Stores[store.GetName()] = latest
		}
	}

	if !needsDocuments && len(digest) == 0 {
		delete(c.reports, sender.ID)
		if old != nil {
			c.unsaved = true
		}
		return
	}

	c.reports[sender.ID] = next
	// A report that differs only in its time is not worth a write to the disk.
	oldWithNewTime := &snapshotv1.Report{Attempts: old.GetAttempts(), Stores: old.GetStores(), Held: old.GetHeld(), Made: next.GetMade()}
	if !proto.Equal(oldWithNewTime, next) {
		c.unsaved = true
	}
}

// All returns the state of all backups and the last drill, regardless of who may see them.
func (c *Controller) All(now time.Time) *snapshotv1.ListResponse {
	set, _ := c.documents()
	c.mu.Lock()
	reports := maps.Clone(c.reports)
	c.mu.Unlock()

	list := List(set, c.member.Trust(), reports, c.offlineStores(set), now)
	list.Unplanned = c.unplannedServers(set, now)
	c.fillCopies(list, now)

	if drills := c.host.Documents().History(document.Drill, ""); len(drills) > 0 {
		last := &snapshotv1.DrillRecord{}
		if !drills[0].Deleted && proto.Unmarshal(drills[0].Body, last) == nil {
			list.LastDrill = last
		}
	}
	return list
}

// offlineStores returns, for the machine of each store, whether this controller knows it to be offline.
func (c *Controller) offlineStores(set *signed.Set) map[identity.NodeID]bool {
	offline := map[identity.NodeID]bool{}
	roster := c.host.Roster()
	for _, store := range set.Stores {
		offline[store.Member] = roster.Machine(store.GetNode()).GetPresence() == fleetv1.Presence_PRESENCE_OFFLINE
	}
	return offline
}

// List implements StatusService. It returns the part of All that the caller may see.
func (c *Controller) List(ctx context.Context, _ *snapshotv1.ListRequest) (*snapshotv1.ListResponse, error) {
	scope := c.host.Roster().Scope(rpc.RequestHeader(ctx))
	list := c.All(time.Now())
	seesEverything := scope.Admin || (scope.All && scope.Name == "")
	if seesEverything {
		return list, nil
	}

	// This caller is limited to a scope. Remove the stores, the rows of misplaced backups, and all
	// that concerns other machines or customers.
	list.Stores = nil
	list.Rows = slices.DeleteFunc(list.GetRows(), func(row *snapshotv1.Row) bool {
		return !scope.Has(row.GetNode()) || !scope.HasCustomer(row.GetCustomer()) || row.GetMisplaced()
	})
	list.Unplanned = slices.DeleteFunc(list.GetUnplanned(), func(server *snapshotv1.Server) bool { return !scope.Has(server.GetNode()) })
	isHidden := func(c *snapshotv1.ControllerCopy) bool { return !scope.Has(c.GetStoreNode()) }
	list.ControllerCopies = slices.DeleteFunc(list.GetControllerCopies(), isHidden)
	list.MemberCopies = slices.DeleteFunc(list.GetMemberCopies(), isHidden)
	list.CopyObstacles = nil
	// A confined caller learns only the times of the last drill.
	if drill := list.GetLastDrill(); drill != nil && scope.Confined() {
		list.LastDrill = &snapshotv1.DrillRecord{Time: drill.GetTime(), Made: drill.GetMade()}
	}
	return list, nil
}

// relayToStore forwards a technician's request to a store, for technicians whose machine the policy
// does not let reach the store. The store sees the controller as its caller. So only two kinds of
// request are forwarded: calls that carry a signed permit, and an admin's download of a
// controller's backup.
func (c *Controller) relayToStore(w http.ResponseWriter, r *http.Request) {
	path := "/" + r.PathValue("path")
	adminFetchesCopy := r.Method == http.MethodGet && strings.HasPrefix(path, member.CopiesPath) && c.host.Roster().Scope(r.Header).Admin
	callsWithPermit := []string{
		snapshotv1connect.StoreServicePrepareProcedure, snapshotv1connect.StoreServiceVerifyProcedure,
		snapshotv1connect.StoreServiceBrowseProcedure, snapshotv1connect.StoreServiceAdmitProcedure,
		snapshotv1connect.StoreServiceListOwnersProcedure, snapshotv1connect.StoreServiceDeleteProcedure,
		snapshotv1connect.StoreServiceAcceptProcedure,
	}
	if !adminFetchesCopy && !slices.Contains(callsWithPermit, path) {
		controller.Refuse(w, r, fault.New(fault.Denied, "a controller does not pass that on to a store"))
		return
	}

	proxy := &httputil.ReverseProxy{
		Rewrite: func(p *httputil.ProxyRequest) {
			p.Out.URL.Scheme = "http"
			p.Out.URL.Host = r.PathValue("node")
			p.Out.URL.Path = path
			p.Out.URL.RawPath = ""
		},
		Transport: controller.RoundTripper(c.member.Do),
		ErrorHandler: func(w http.ResponseWriter, r *http.Request, err error) {
			rpc.WriteError(w, r, fault.Wire(fault.New(fault.Unavailable, "the store does not answer").Try("again when its machine is online").Says(fault.StoreSilent)))
		},
	}
	proxy.ServeHTTP(w, r)
}

// saveReports writes the reports to the state folder, if they have changed.
func (c *Controller) saveReports() {
	c.mu.Lock()
	if !c.unsaved {
		c.mu.Unlock()
		return
	}

	c.unsaved = false
	all := &snapshotv1.Reports{ByNode: map[string]*snapshotv1.Report{}}
	for id, report := range c.reports {
		all.ByNode[id.String()] = report
	}
	c.mu.Unlock()
	c.member.Save(reportsFile, all)
}
