package offboard

import (
	"context"
	"encoding/hex"
	"errors"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	customerv1 "warren/api/warren/customer/v1"
	fleetv1 "warren/api/warren/fleet/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/consensus/trust"
	"warren/fleet/search"
	"warren/mesh/identity"
	"warren/node/fault"
)

const (
	// batchSize is how many revocations go into one proposal to the controllers.
	batchSize = trust.MaxFolds
	// batchTimeout is how long the controllers have to accept one batch.
	batchTimeout = 5 * time.Second
	// maxParallelRevocations is how many single revocations run at once if no controller accepts a
	// batch.
	maxParallelRevocations = 32
)

// Revoke implements OffboardingService.
func (s service) Revoke(ctx context.Context, req *customerv1.RevokeGroupRequest) (*customerv1.Offboarding, error) {
	a, err := s.asAdmin(ctx)
	if err != nil {
		return nil, err
	}
	members, err := a.membersOfGroup(req.GetSelector())
	if err != nil {
		return nil, err
	}
	if !identity.ValidText(req.GetReason(), trust.MaxReason) {
		return nil, fault.New(fault.Invalid, "the reason must be one line of at most %d bytes", trust.MaxReason).Try("a shorter one").
			Says(fault.ReasonTooLong, strconv.Itoa(trust.MaxReason))
	}

	p := &plan{}
	targets := a.planRevocations(members, p)
	if len(p.items) == 0 {
		return nil, fault.New(fault.Conflict, "%.80q stands only for controllers and machines of admins, which are revoked one by one", req.GetSelector()).
			Try("warren revoke %s --reason TEXT", members[0].Name)
	}
	if err := p.checkShown(req.GetShown()); err != nil {
		return nil, err
	}

	response := &customerv1.Offboarding{Items: p.items, Left: p.kept, Shown: p.digest()}
	if req.GetDryRun() {
		return response, nil
	}

	// The outcome is "entered" if the controllers have the revocations, and "spreading" if some
	// travel only by gossip so far.
	recorded, err := a.revokeAll(ctx, targets, req.GetReason())
	response.Outcome = "spreading"
	if recorded {
		response.Outcome = "entered"
	}
	return response, err
}

// membersOfGroup returns the members that "tag:T", "site:S" or "customer:C" selects, without the
// revoked ones. "invite:ID" selects the members that joined with an invite, and "unconfirmed:ID"
// only the unconfirmed ones among them. It refuses a site's name that several customers use, and a
// selector that matches nothing.
func (a *admin) membersOfGroup(selector string) (members []trust.Device, _ error) {
	inGroup := search.GroupMatcher(selector)
	kind, name, _ := strings.Cut(selector, ":")
	if kind == "invite" || kind == "unconfirmed" {
		return a.admittedBy(name, kind == "unconfirmed")
	}

	noCode := kind == "customer" && identity.CustomerCode(name) == ""
	if inGroup == nil || strings.TrimSpace(name) == "" || noCode {
		return nil, fault.New(fault.Invalid, "%.80q names no tag, site or customer", selector).Try("tag:T, site:S or customer:C")
	}

	for d := range a.trustLog().Devices() {
		if d.Revoked || !inGroup(&fleetv1.DeviceRecord{Tags: d.Tags, Site: d.Site, Customer: d.Customer}) {
			continue
		}
		members = append(members, d)
		if kind == "site" && d.Site != members[0].Site {
			return nil, fault.New(fault.Conflict, "%.80q stands for several sites", selector).Try("%q or %q", "site:"+members[0].Site, "site:"+d.Site)
		}
	}

	if len(members) == 0 {
		return nil, fault.New(fault.NotFound, "no machine matches %.80q", selector).Try("warren devices").Says(fault.NoMatch)
	}
	return members, nil
}

// admittedBy returns the members that joined with an invite, without the revoked ones. inviteID is
// the full ID in hexadecimal.
func (a *admin) admittedBy(inviteID string, unconfirmedOnly bool) (members []trust.Device, _ error) {
	log := a.trustLog()
	id, _ := hex.DecodeString(inviteID) // a malformed ID matches no invite
	for _, node := range log.InviteUses(id) {
		if d, _ := log.Device(node); !d.Revoked && (d.Unconfirmed || !unconfirmedOnly) {
			members = append(members, d)
		}
	}
	if len(members) == 0 {
		return nil, fault.New(fault.NotFound, "no such machine of the invite %.40q is in the mesh", inviteID).Try("warren invites").Says(fault.NoMatch)
	}
	return members, nil
}

// reasonToSpare returns the reason why a machine is never revoked as part of a group, in the form
// of an item's Note, or "" if there is none. The mesh depends on such a machine, so it can be
// revoked only by its name.
func (a *admin) reasonToSpare(id identity.NodeID) string {
	technician, _ := a.trustLog().TechnicianOfNode(id)
	switch {
	case a.trustLog().IsController(id):
		return "controller"
	case id == a.caller.Self:
		return "own"
	case technician.Admin && !technician.Revoked:
		return "admin"
	}
	return ""
}

func (a *admin) isSpared(id identity.NodeID) bool { return a.reasonToSpare(id) != "" }

// revocations are the members and technicians that are revoked together.
type revocations struct {
	members     []trust.Device
	technicians []trust.Technician
}

// planRevocations returns everything that is revoked along with members: the members that are not
// spared, the WireGuard clients whose gateway is among them, and the technicians who work from
// them. It lists all of these in p, but adds no action. The caller has to revoke them.
func (a *admin) planRevocations(members []trust.Device, p *plan) (targets revocations) {
	log := a.trustLog()
	leaving := map[identity.NodeID]bool{}
	for _, d := range members {
		reason := a.reasonToSpare(d.ID)
		if reason == "" {
			leaving[d.ID] = true
		} else if !d.Revoked {
			p.keepItem(&item{Kind: "machine", Name: d.Name, Id: d.ID.String(), Note: reason})
		}
	}

	for d := range log.Devices() {
		kind := "machine"
		if d.Client != nil {
			kind = "client"
			if leaving[d.Client.Gateway] {
				leaving[d.ID] = true
			}
		}
		if leaving[d.ID] && !d.Revoked {
			targets.members = append(targets.members, d)
			p.addItem(&item{Kind: kind, Name: d.Name, Id: d.ID.String()}, nil)
		}
	}

	for _, t := range log.Technicians() {
		if leaving[t.Node] && !t.Revoked && !t.Admin {
			targets.technicians = append(targets.technicians, t)
			p.addItem(&item{Kind: "technician", Name: t.Name}, nil)
		}
	}
	return targets
}

// revokeAll proposes the revocations to the controllers in batches. If a batch is not accepted, as
// when the controllers are down, it falls back to revokeOneByOne. recorded reports whether the
// controllers have all the revocations.
func (a *admin) revokeAll(ctx context.Context, targets revocations, reason string) (recorded bool, _ error) {
	statements, err := a.signRevocations(targets, reason)
	if err != nil {
		return false, err
	}

	for batch := range slices.Chunk(statements, batchSize) {
		batchCtx, cancel := context.WithTimeout(ctx, batchTimeout)
		_, err := a.records.Propose(batchCtx, &warrenv1.Revoked{Revocation: batch[0], More: batch[1:]})
		cancel()
		if err != nil {
			return a.revokeOneByOne(ctx, targets, reason)
		}
	}

	if len(targets.technicians) > 0 {
		a.records.FollowRevocation(ctx, a.key)
	}
	a.records.FreeAddresses(ctx, a.key)
	return true, nil
}

// signRevocations returns a signed statement for each target, the technicians first.
func (a *admin) signRevocations(targets revocations, reason string) (statements []*warrenv1.Statement, _ error) {
	var errs []error
	sign := func(kind warrenv1.RevocationKind, target []byte) {
		signed, err := trust.SignRevocation(a.trustLog().Mesh(), kind, target, reason, time.Now(), a.key)
		statements = append(statements, signed)
		errs = append(errs, err)
	}

	for _, t := range targets.technicians {
		sign(warrenv1.RevocationKind_REVOCATION_KIND_TECHNICIAN, t.Key)
	}
	for _, d := range targets.members {
		sign(warrenv1.RevocationKind_REVOCATION_KIND_NODE, d.ID[:])
	}
	return statements, errors.Join(errs...)
}

// revokeOneByOne revokes each target as "warren revoke" does, which also spreads the revocation by gossip.
func (a *admin) revokeOneByOne(ctx context.Context, targets revocations, reason string) (recorded bool, _ error) {
	var calls errgroup.Group
	var spreading atomic.Bool
	calls.SetLimit(maxParallelRevocations)
	start := func(req *warrenv1.RevokeRequest) {
		calls.Go(func() error {
			response, err := a.needs.Nodes.Revoke(ctx, req)
			if response.GetOutcome() == "spreading" {
				spreading.Store(true)
			}
			// A conflict means that the target has already been revoked with its gateway, its
			// machine or a batch.
			if fault.KindOf(err) == fault.Conflict {
				return nil
			}
			return err
		})
	}

	for _, t := range targets.technicians {
		start(&warrenv1.RevokeRequest{Target: t.Name, Technician: true, KeepMachine: true, Reason: reason})
	}
	for _, d := range targets.members {
		start(&warrenv1.RevokeRequest{Target: d.ID.String(), Reason: reason})
	}
	err := calls.Wait()
	return !spreading.Load(), err
}
