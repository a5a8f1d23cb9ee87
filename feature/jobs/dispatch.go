package jobs

import (
	"context"
	"iter"
	"net/http"
	"slices"
	"sync"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/api/warren/fleet/v1/fleetv1connect"
	jobv1 "warren/api/warren/job/v1"
	"warren/api/warren/job/v1/jobv1connect"
	"warren/consensus/command"
	"warren/consensus/policy"
	"warren/consensus/trust"
	"warren/fleet"
	"warren/fleet/job"
	"warren/fleet/job/dispatch"
	"warren/fleet/job/results"
	"warren/fleet/update"
	"warren/internal/disk"
	"warren/internal/rpc"
	"warren/mesh/identity"
	"warren/node/controller"
	"warren/node/host"
	"warren/node/view"
)

// Monitoring has the catalogue and the alerts by which a controller picks the targets of jobs.
type Monitoring interface {
	// HTTPClient returns a client for CatalogService and AlertService on this controller, without
	// access checks. It may be called once all features are open.
	HTTPClient() *http.Client
}

// openDispatch sets up the parts that only a controller has: the stores of packages and results,
// and the dispatcher.
func (js *Jobs) openDispatch(c host.Controller) {
	js.packages = update.NewPublishingStore(js.machine.Files.Dir().Fleet("updates"), func() *jobv1.Publication { return publishedIn(c.Documents()) })
	js.packageMissed = make(chan struct{}, 1)
	localClient := sync.OnceValue(func() unfilteredClient { return unfilteredClient{js.Monitoring.HTTPClient()} })

	js.results = results.New(results.Config{
		File: js.machine.Files.Dir().Fleet("results"), Roster: c.Roster, Peers: &http.Client{Transport: js.controllers}, Log: js.machine.Log,
		Clock:   js.machine.Retention,
		InForce: func() func(job.ID, uint32) bool { return js.dispatcher.InForce() },
	})

	js.dispatcher = dispatch.New(dispatch.Config{
		Jobs:      func() (uint64, iter.Seq[dispatch.Document]) { return jobsIn(c.State().Snapshot().Jobs()) },
		Confirmed: c.Confirmed,
		Changed:   func() <-chan struct{} { return c.State().Watch() },
		Members:   (&membersCache{view: js.machine.View}).current, Roster: upToDateRoster(c), Results: js.results, Machines: machineClient{js}, Zone: time.Local, Log: js.machine.Log,
		Match: func(ctx context.Context, filter string) (out []identity.NodeID, _ error) {
			found, err := js.devices.SearchThrough(ctx, fleetv1connect.NewCatalogServiceClient(rpc.Client(localClient(), controller.URL)), &fleetv1.SearchRequest{Query: filter, RecordsOnly: true})
			for _, hit := range found.GetHits() {
				if id, err := identity.ParseNodeID(hit.GetRecord().GetId()); err == nil {
					out = append(out, id)
				}
			}
			return out, err
		},
		Devices: func(ctx context.Context, w *jobv1.Work, scope *jobv1.Scope) ([]*jobv1.Polled, error) {
			return js.devicesInScope(ctx, fleetv1connect.NewCatalogServiceClient(rpc.Client(localClient(), controller.URL)), w, scope)
		},
		Alerts: func(ctx context.Context) ([]*fleetv1.Alert, error) {
			r, err := fleetv1connect.NewAlertServiceClient(rpc.Client(localClient(), controller.URL)).List(ctx, &fleetv1.ListAlertsRequest{Actionable: true})
			return r.GetAlerts(), err
		},
	})
}

func (js *Jobs) controllerRoutes() []controller.Route {
	path, store := rpc.Service(jobv1connect.RegisterJobStoreServiceHandler).Handler(dispatch.Service{Dispatcher: js.dispatcher}, controller.Options()...)
	_, packages := rpc.Service(jobv1connect.RegisterPackageServiceHandler).Handler(js.Images.WrapStore(js.packages), controller.BulkOptions()...)
	relayPath, relayHandler := rpc.Service(jobv1connect.RegisterRunnerServiceHandler).Handler(relayService{jobs: js}, controller.Options()...)

	return []controller.Route{
		{Path: relayPath, Access: controller.People, Handler: relayHandler},
		{Path: path, Access: controller.People, Handler: store},
		{Path: results.PeerPath, Access: controller.Controllers, Handler: js.results.Handler()},
		{Path: jobv1connect.PackageServiceReadProcedure, Access: controller.Members, Handler: packages},
		{Path: jobv1connect.PackageServiceWriteProcedure, Access: controller.Admins, Handler: packages},
	}
}

// Unstored returns the problem that keeps this controller from storing job results, if there is
// one.
func (js *Jobs) Unstored() []string {
	// An unwritable disk is reported as a problem of its own.
	if err := js.results.Err(); err != nil && !disk.Unwritable(err) {
		return []string{"results of jobs cannot be stored: " + err.Error()}
	}
	return nil
}

// unfilteredClient is an HTTP client that asks this controller about all machines, with none
// filtered out.
type unfilteredClient struct{ *http.Client }

func (u unfilteredClient) Do(r *http.Request) (*http.Response, error) {
	r.Header.Set(fleet.UnfilteredHeader, "1")
	return u.Client.Do(r)
}

// membersCache holds the dispatcher's view of the members and the policy. It rebuilds that view
// when the trust log or the policy has changed, or when a membership or a grant has begun or ended.
type membersCache struct {
	view *view.Cache

	mu        sync.Mutex
	members   *dispatch.Members
	log       *trust.Log
	policy    *policy.Policy
	validFrom time.Time
	// validUntil is zero if no membership or grant is due to begin or end.
	validUntil time.Time
}

func (c *membersCache) current() *dispatch.Members {
	c.mu.Lock()
	defer c.mu.Unlock()

	// Round(0) drops the monotonic reading, so that a change of the clock is noticed.
	v, now := c.view.Now(), time.Now().Round(0)
	isSameView := v.Log == c.log && v.Policy == c.policy
	isStillValid := !now.Before(c.validFrom) && (c.validUntil.IsZero() || now.Before(c.validUntil))
	if isSameView && isStillValid {
		return c.members
	}

	inForce, until := v.Policy.Members(v.Log, now)
	rules := policy.Compile(v.Policy, inForce)
	out := &dispatch.Members{Members: activeMembers(v.Log, now), Known: map[[32]byte]string{}}
	// Collect the machines once, so that later iterations do not filter the members again.
	out.Machines = slices.Values(slices.Collect(out.Machines))
	out.MayRun = func(technician string, node identity.NodeID, user string) bool {
		return rules.Verb(technician, node, policy.Run, user).Allowed
	}
	// KeyRefusal explains a job that is refused only because the machine holds keys of others. It
	// returns "" in any other case.
	out.KeyRefusal = func(technician string, node identity.NodeID, user string) string {
		if !rules.HoldsKeys(node) {
			return ""
		}
		if decision := rules.Verb(technician, node, policy.Run, user); decision.Missing != "" {
			return decision.WithMissing()
		}
		return ""
	}
	// Reads reports whether a machine's version of warren is new enough to know that rule.
	out.IgnoresKeys = func(node identity.NodeID) bool { return !c.view.Reads(node, command.NamedKeyHoldersSince) }
	for _, t := range v.Log.Technicians() {
		out.Known[[32]byte(t.Key)] = t.Name
	}

	c.members = out
	c.log = v.Log
	c.policy = v.Policy
	c.validFrom = now
	c.validUntil = until
	return out
}
