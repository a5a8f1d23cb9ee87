package offboard

import (
	"context"
	"encoding/hex"
	"errors"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	agentlessv1 "warren/api/warren/agentless/v1"
	fleetv1 "warren/api/warren/fleet/v1"
	jobv1 "warren/api/warren/job/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/consensus/invite"
	"warren/consensus/state"
	"warren/consensus/trust"
	"warren/fleet"
	"warren/mesh/identity"
	"warren/node/fault"
	"warren/node/proposer"
	"warren/node/records"
	"warren/node/view"
)

// planInvites plans to revoke the customer's invites that can still admit a machine. It also plans
// to reject the machines that wait for approval with any of the customer's invites, since they
// would otherwise stay in the queue.
func (c *customer) planInvites(ctx context.Context, p *plan) error {
	ledger, err := c.records.Proposer.Ledger(ctx, proposer.AllClaims)
	if err != nil {
		return err
	}

	log := c.trustLog()
	ownInvites := map[string]invite.Invite{} // by the bytes of their IDs
	for _, signed := range ledger.GetInvites() {
		inv, err := invite.Read(signed, log.Mesh())
		if err != nil || !c.matchesLabel(inv.Customer) {
			continue
		}
		ownInvites[string(inv.ID[:])] = inv
		if !log.InviteRevoked(inv.ID[:]) && mayAdmit(inv, log) {
			id := hex.EncodeToString(inv.ID[:])
			p.addItem(&item{Kind: "invite", Name: id, Id: id}, func(ctx context.Context) error {
				_, err := c.needs.Invites.Revoke(ctx, &warrenv1.RevokeInviteRequest{Id: id})
				return err
			})
		}
	}

	for _, stored := range ledger.GetClaims() {
		if stored.GetState() != warrenv1.ClaimState_CLAIM_STATE_PENDING {
			continue
		}
		var claim warrenv1.Claim
		if err := identity.Decode(stored.GetClaim(), identity.TypeClaim, &claim); err != nil {
			continue
		}
		if inv, isOwn := ownInvites[string(claim.GetInvite())]; isOwn {
			node := identity.NodeIDOf(claim.GetNode())
			p.addItem(&item{Kind: "claim", Name: claim.GetName(), Id: node.String()}, func(ctx context.Context) error { return c.rejectClaim(ctx, inv, node) })
		}
	}
	return nil
}

// mayAdmit reports whether an invite can still admit a machine. It cannot once all of its uses have become
// members, or once it has expired even by a clock that is a day behind.
func mayAdmit(inv invite.Invite, log *trust.Log) bool {
	usedUp := inv.Uses > 0 && len(log.InviteUses(inv.ID[:])) >= inv.Uses
	expired := errors.Is(inv.At(time.Now().Add(-24*time.Hour)), invite.ErrExpired)
	return !usedUp && !expired
}

// rejectClaim turns down a machine that waits for approval.
func (a *admin) rejectClaim(ctx context.Context, inv invite.Invite, node identity.NodeID) error {
	rejection, err := state.SignRejection(inv.Mesh, inv.ID, node, time.Now(), a.key)
	if err != nil {
		return err
	}
	_, err = a.records.Propose(ctx, &warrenv1.ClaimRejected{Rejection: rejection})
	return err
}

// planJobs plans to cancel the standing jobs that run only on the customer's devices.
func (c *customer) planJobs(ctx context.Context, p *plan) error {
	jobs, err := c.standingJobs(ctx)
	if err != nil {
		return err
	}
	for _, j := range jobs {
		targets, err := c.countJobTargets(ctx, j)
		if err != nil {
			return err
		}
		p.addUnlessShared(targets, jobItem(j), func(ctx context.Context) error { return c.cancelJob(ctx, j) })
	}
	return nil
}

// countJobTargets counts a job's targets, and how many of them are the customer's. The targets are
// the words of the job's scope, or its devices if it has no scope.
func (c *customer) countJobTargets(ctx context.Context, j *jobv1.Job) (targets targetCount, _ error) {
	if scope := j.GetScope(); len(scope) > 0 {
		// A filter narrows the whole scope. If it selects only the customer, the other words do not
		// matter.
		if filter, ok := strings.CutPrefix(scope[len(scope)-1], "where "); ok && c.selectsOnlyOwn(filter) {
			return targetCount{owned: 1, total: 1}, nil
		}
		targets.countTargets(scope, c.selectsOnlyOwn)
		return targets, nil
	}

	details, err := c.needs.Jobs.Get(ctx, &jobv1.GetJobRequest{Job: j.GetId()})
	if err != nil {
		return targets, err
	}
	var codes, deviceIDs []string
	for _, result := range details.GetResults() {
		// A result belongs to the customer that it names, even if the machine has moved to another
		// since.
		if code := result.GetCustomer(); code != "" {
			codes = append(codes, code)
		} else {
			deviceIDs = append(deviceIDs, result.GetNode())
		}
	}

	targets.countTargets(codes, c.matchesLabel)
	targets.countTargets(c.dropOthersRevoked(deviceIDs), c.hasDevice)
	return targets, nil
}

// dropOthersRevoked deletes from ids the revoked machines that were not the customer's, so that they do
// not make a job or a silence count as shared. It overwrites ids, as slices.DeleteFunc does.
func (c *customer) dropOthersRevoked(ids []string) []string {
	log := c.trustLog()
	return slices.DeleteFunc(ids, func(id string) bool {
		node, err := identity.ParseNodeID(id)
		return err == nil && !c.deviceIDs[id] && log.Revoked(warrenv1.RevocationKind_REVOCATION_KIND_NODE, node[:])
	})
}

// planSilences plans to delete the silences and maintenance windows that mute only the customer's
// devices.
func (c *customer) planSilences(ctx context.Context, p *plan) error {
	versions, err := c.documents.List(ctx, fleet.SilenceDocument)
	if err != nil {
		return err
	}

	for _, v := range versions {
		silence := &fleetv1.Silence{}
		if err := proto.Unmarshal(v.GetBody(), silence); err != nil {
			continue
		}
		// A tag never counts as the customer's, since any customer's machine may have it.
		targets := targetCount{total: len(silence.GetTags())}
		targets.countTargets(c.dropOthersRevoked(silence.GetMachines()), c.hasDevice)
		targets.countTargets(silence.GetSites(), c.selectsOwnSite)
		targets.countTargets(silence.GetCustomers(), c.matchesLabel)
		p.addUnlessShared(targets, c.silenceItem(ctx, v, silence), c.documents.Deleting(v))
	}
	return nil
}

// planReports plans to delete the report schedules that cover only the customer. If a schedule
// covers others too, only the customer's words are removed from its selector, since the report
// would fail on a word that names nothing.
func (c *customer) planReports(ctx context.Context, p *plan) error {
	versions, err := c.documents.List(ctx, fleet.ReportDocument)
	if err != nil {
		return err
	}

	for _, v := range versions {
		schedule := &fleetv1.ReportSchedule{}
		if err := proto.Unmarshal(v.GetBody(), schedule); err != nil {
			continue
		}
		if !slices.ContainsFunc(schedule.GetSelector(), c.selectsOnlyOwn) {
			continue
		}

		it := &item{Kind: "report", Name: v.GetName()}
		schedule.Selector = slices.DeleteFunc(schedule.Selector, c.selectsOnlyOwn)
		if len(schedule.GetSelector()) == 0 {
			p.addItem(it, c.documents.Deleting(v))
			continue
		}
		it.Note = "shared"
		p.addItem(it, func(ctx context.Context) error {
			body, err := proto.Marshal(schedule)
			if err != nil {
				return err
			}
			v.Body = body
			return c.documents.SignAnew(ctx, v)
		})
	}
	return nil
}

// planLibrary plans to delete the customer's scripts and saved searches.
func (c *customer) planLibrary(ctx context.Context, p *plan) error {
	scripts, err := c.ownDocuments(ctx, fleet.ScriptDocument)
	if err != nil {
		return err
	}
	for _, v := range scripts {
		p.addItem(&item{Kind: fleet.ScriptDocument, Name: v.GetName()}, c.documents.Deleting(v))
	}

	saved, err := c.needs.Search.SavedSearches(ctx, &fleetv1.SavedSearchesRequest{})
	for _, search := range saved.GetSearches() {
		if search.GetCustomer() != c.code {
			continue
		}
		p.addItem(&item{Kind: fleet.SearchDocument, Name: search.GetName()}, func(ctx context.Context) error {
			// Removing a search also ends its alert.
			_, err := c.needs.Search.RemoveSearch(ctx, &fleetv1.RemoveSearchRequest{Name: search.GetName()})
			return err
		})
	}
	return err
}

// planSources plans to remove the customer's sources.
func (c *customer) planSources(_ context.Context, p *plan) error {
	for _, source := range c.sources {
		p.addItem(&item{Kind: "source", Name: source.GetName(), Id: source.GetId()}, func(ctx context.Context) error {
			_, err := c.needs.Sources.Remove(ctx, &agentlessv1.RemoveRequest{Name: source.GetName()})
			return err
		})
	}
	return nil
}

// planNetworks plans to remove the routes, hosts and exits of the customer's sites, all in one
// change.
func (c *customer) planNetworks(_ context.Context, p *plan) error {
	var changes []*warrenv1.SiteChange
	for _, site := range c.trustLog().Sites() {
		if !c.ownsSite(site.Name) {
			continue
		}

		change := &warrenv1.SiteChange{Site: site.Name, RemoveExit: site.Exit != nil}
		addItem := func(kind, name string) {
			p.addItem(&item{Kind: kind, Name: name, Id: site.Label, Detail: identity.ShortSite(site.Name, c.code)}, nil)
		}
		for _, route := range site.Routes {
			change.RemoveRoutes = append(change.RemoveRoutes, route.Prefix.String())
			addItem("route", route.Prefix.String())
		}
		for _, host := range site.Hosts {
			change.RemoveHosts = append(change.RemoveHosts, host.Name)
			addItem("host", host.Name)
		}
		if site.Exit != nil {
			addItem("exit", site.Exit.Name)
		}
		changes = append(changes, change)
	}

	p.actions = append(p.actions, func(ctx context.Context) error {
		_, err := c.records.Amend(ctx, c.key, func(view.Now) (records.Amendment, error) { return records.Amendment{Sites: changes}, nil })
		return err
	})
	return nil
}

// planMachines plans to revoke the customer's members, with their WireGuard clients and
// technicians.
func (c *customer) planMachines(_ context.Context, p *plan) error {
	targets := c.planRevocations(c.members, p)
	p.actions = append(p.actions, func(ctx context.Context) error {
		recorded, err := c.revokeAll(ctx, targets, "the customer was offboarded")
		if err == nil && !recorded {
			return fault.New(fault.Unavailable, "no controller has recorded the revocations yet").Try("warren customers offboard %s once one answers", c.code).
				Says(fault.InDoubt)
		}
		return err
	})
	return nil
}
