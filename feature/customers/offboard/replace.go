package offboard

import (
	"cmp"
	"context"
	"slices"
	"strings"

	customerv1 "warren/api/warren/customer/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/consensus/trust"
	"warren/mesh/identity"
	"warren/node/directory"
	"warren/node/fault"
	"warren/node/records"
)

// replacement makes a newer machine, the successor, take the place of an old one. It revokes the
// old machine, and gives the successor its name, site, owner, tags and jobs.
type replacement struct {
	*admin
	// old has the name that was last signed for it. If the successor still waits for approval, its
	// fields come from its claim.
	old, successor trust.Device
	// claim is the successor's request to join. It is nil if the successor needs no approval.
	claim *warrenv1.PendingClaim
	// In plan, each item has its own function in actions, at the same index.
	plan plan
}

// Replace implements OffboardingService.
func (s service) Replace(ctx context.Context, req *customerv1.ReplaceRequest) (*customerv1.Replacement, error) {
	a, err := s.asAdmin(ctx)
	if err != nil {
		return nil, err
	}

	r := &replacement{admin: a}
	if err := r.findSuccessor(ctx, req); err != nil {
		return nil, err
	}
	// A claim that names a person comes from a technician, who replaces another technician.
	if r.claim.GetPerson() != "" {
		return r.replacePerson(ctx, req)
	}
	if err := r.findOldMachine(req.GetOld()); err != nil {
		return nil, err
	}
	if err := r.checkReplaceable(); err != nil {
		return nil, err
	}

	r.planMembership()
	essentialCount := len(r.plan.items)
	if err := cmp.Or(r.checkRename(ctx), r.planFeatureItems(ctx), r.plan.checkShown(req.GetShown())); err != nil {
		return nil, err
	}
	if !req.GetDryRun() {
		if err := r.runActions(ctx, essentialCount); err != nil {
			return nil, err
		}
	}

	out := &customerv1.Replacement{
		Successor: r.successor.ID.String(), Old: r.old.ID.String(), Name: r.old.Name,
		Items: r.plan.items, Left: r.plan.kept, Shown: r.plan.digest(),
	}
	if member, ok := r.trustLog().Device(r.successor.ID); ok {
		out.Addresses = directory.Addresses(r.trustLog(), member)
	}
	return out, nil
}

// runActions carries out the plan. A failure among the first essentialCount items stops it. A later
// failure is only recorded in its item.
func (r *replacement) runActions(ctx context.Context, essentialCount int) error {
	for i, it := range r.plan.items {
		switch err := r.plan.actions[i](ctx); {
		case err == nil:
			it.Taken = true
		case i < essentialCount:
			return err
		default:
			it.Error = fault.Of(err).Error()
		}
	}
	return nil
}

// findSuccessor sets r.successor to a machine that waits for approval, or to a member. A member is
// also found by the name under which it joined, so that the same command can be repeated after the
// rename.
func (r *replacement) findSuccessor(ctx context.Context, req *customerv1.ReplaceRequest) error {
	nameOrID := req.GetSuccessor()
	waiting, err := r.needs.Invites.Pending(ctx, &warrenv1.PendingRequest{})
	if err != nil {
		return err
	}

	for _, claim := range waiting.GetPending() {
		if claim.GetId() == nameOrID {
			r.claim = claim
		}
	}
	if r.claim.GetShown() != req.GetClaimShown() {
		return fault.New(fault.Conflict, "the request of %.70q has changed since it was shown", nameOrID).Try("warren pending").Says(fault.ChangedSinceShown)
	}

	// A machine that waits for approval is not in the trust log yet, so describe it from its claim.
	// An unconfirmed machine is in the log already.
	if c := r.claim; c != nil && !c.GetUnconfirmed() {
		id, err := identity.ParseNodeID(c.GetId())
		r.successor = trust.Device{
			ID: id, Name: cmp.Or(c.GetRenamed(), c.GetName()), Roles: []string{c.GetRole()}, Tags: c.GetTags(), Site: c.GetSite(), Customer: c.GetCustomer(),
			Ownership: warrenv1.Ownership_OWNERSHIP_MANAGED, Sequence: r.trustLog().Len(),
		}
		if c.GetOwnership() == "byod" {
			r.successor.Ownership = warrenv1.Ownership_OWNERSHIP_BYOD
		}
		return err
	}

	r.successor, err = directory.Find(r.trustLog().Unfiltered(), nameOrID)
	found := err == nil
	if !found {
		r.successor, found = r.trustLog().FormerlyNamed(nameOrID)
	}
	// An unconfirmed machine counts only if its claim was found above, since that claim has to be
	// approved.
	if !found || r.successor.Gone() || r.successor.Unconfirmed && r.claim == nil {
		return fault.New(fault.NotFound, "no machine is waiting or has joined under the name or ID %.70q", nameOrID).Try("warren pending").Says(fault.NotWaiting)
	}
	return nil
}

// findOldMachine sets r.old to the machine that is replaced, which must not be the successor. A
// name means the member that has the name. If no other member has it, the name means the newest of
// the revoked machines that had it last.
func (r *replacement) findOldMachine(nameOrID string) (err error) {
	log := r.trustLog()
	names := log.Names()
	lastName := func(id identity.NodeID) string { return names[id][len(names[id])-1] }

	r.old, err = directory.Find(log.Unfiltered(), nameOrID)
	found := err == nil && r.old.ID != r.successor.ID
	// Among the machines that last had this name, prefer a later one to a revoked one.
	for id := range names {
		if id == r.successor.ID || lastName(id) != nameOrID {
			continue
		}
		if d, _ := log.Device(id); !found || r.old.Revoked && d.Sequence > r.old.Sequence {
			r.old = d
			found = true
		}
	}

	switch {
	case found:
		r.old.Name = lastName(r.old.ID)
		return nil
	case err != nil:
		return err
	}
	return fault.New(fault.Invalid, "%s cannot replace itself", r.successor.Name).Try("warren pending, which has the name and ID of the new machine")
}

// checkReplaceable returns an error if the successor cannot take the old machine's place.
func (r *replacement) checkReplaceable() error {
	old := r.old
	successor := r.successor
	for _, d := range []trust.Device{old, successor} {
		_, hasTechnician := r.trustLog().TechnicianOfNode(d.ID)
		isDeviceOrGateway := d.Role() == trust.RoleDevice || d.Role() == trust.RoleGateway
		isTemporary := d.Final && !d.Removed
		isUnmanaged := d.Client != nil || d.Ownership == warrenv1.Ownership_OWNERSHIP_BYOD
		if !isDeviceOrGateway || hasTechnician || isTemporary || isUnmanaged {
			return fault.New(fault.Invalid, "--replaces is for managed devices and gateways that were let in without an end, and %s is none", d.Name).
				Try("warren revoke, and warren approve without --replaces; a technician replaces another only while waiting for approval").
				Says(fault.CannotReplace, d.Name)
		}
	}

	holder, isNameTaken := r.trustLog().DeviceByName(old.Name)
	switch {
	case identity.CustomerCode(old.Customer) != identity.CustomerCode(successor.Customer):
		return fault.New(fault.Denied, "a machine cannot replace one of another customer: the old one belongs to %s, and the new one to %s",
			cmp.Or(old.Customer, "no customer"), cmp.Or(successor.Customer, "no customer")).Try("an invite with the customer of %s", old.Name).
			Says(fault.CannotReplace, old.Name)
	case old.IsGateway() != successor.IsGateway(), old.IsGateway() && trust.SiteLabel(old.Site) != trust.SiteLabel(successor.Site):
		return fault.New(fault.Invalid, "a gateway replaces only a gateway of its own site, and a device only a device").Try("an invite with the role and site of %s", old.Name).
			Says(fault.CannotReplace, old.Name)
	// Sequence is the position in the trust log at which a machine joined.
	case successor.Sequence < old.Sequence:
		return fault.New(fault.Invalid, "%s has joined before %s, so it cannot replace it", successor.Name, old.Name).Try("warren approve NEW --replaces OLD").
			Says(fault.CannotReplace, old.Name)
	case isNameTaken && !holder.Revoked && holder.ID != old.ID && holder.ID != successor.ID:
		return fault.New(fault.Conflict, "another member is called %s by now", old.Name).Try("--replaces %s, or rename that member first", holder.ID.Short()).
			Says(fault.NameInUse, old.Name)
	}
	return nil
}

// planMembership plans to revoke the old machine, to approve the successor, and to edit the
// successor's record. The revocation comes first, because the approval's log entry then frees the
// old name.
func (r *replacement) planMembership() {
	if !r.old.Revoked {
		r.plan.addItem(&item{Kind: "machine", Name: r.old.Name, Id: r.old.ID.String(), Note: "is revoked for good"}, func(ctx context.Context) error {
			_, err := r.needs.Nodes.Revoke(ctx, &warrenv1.RevokeRequest{Target: r.old.ID.String(), Reason: "replaced by " + r.successor.ID.String()})
			return err
		})
	}

	for d := range r.trustLog().Devices() {
		if d.Client != nil && d.Client.Gateway == r.old.ID && !d.Revoked {
			r.plan.keepItem(&item{Kind: "client", Name: d.Name, Id: d.ID.String(), Note: "ends with its gateway; add it again"})
		}
	}

	if r.claim != nil {
		r.plan.addItem(&item{Kind: "claim", Name: r.claim.GetName(), Id: r.claim.GetId(), Note: "is approved"}, func(ctx context.Context) error {
			_, err := r.needs.Invites.Approve(ctx, &warrenv1.ApproveRequest{Id: r.claim.GetId(), Shown: r.claim.GetShown()})
			return err
		})
	}

	if edit, descriptions := r.recordEdit(); len(descriptions) > 0 {
		summary := strings.Join(descriptions, ", ")
		r.plan.addItem(&item{Kind: "record", Name: r.old.Name, Id: summary, Note: "gets " + summary}, func(ctx context.Context) error {
			if err := r.freeOldName(ctx); err != nil {
				return err
			}
			_, err := r.needs.Records.Change(ctx, &warrenv1.ChangeRecordsRequest{Edit: edit})
			return err
		})
	}
}

// checkRename fails if something refers to the successor's present name and cannot follow the
// rename. The check is made early, before the old machine is revoked.
func (r *replacement) checkRename(ctx context.Context) error {
	if r.successor.Name == r.old.Name {
		return nil
	}
	_, err := r.records.Dependents(ctx, records.Rename{Old: []string{r.successor.Name}, New: r.old.Name, Customer: identity.CustomerCode(r.old.Customer)})
	return err
}

// recordEdit returns the edit that gives the successor the old machine's name, site, owner and
// tags, and a description of each change.
func (r *replacement) recordEdit() (edit *warrenv1.RecordEdit, descriptions []string) {
	changeIfDifferent := func(field, wanted, current string) *string {
		if wanted == "" || wanted == current {
			return nil
		}
		descriptions = append(descriptions, field+" "+wanted)
		return &wanted
	}

	edit = &warrenv1.RecordEdit{Devices: []string{r.successor.ID.String()}}
	edit.Name = changeIfDifferent("name", r.old.Name, r.successor.Name)
	edit.Site = changeIfDifferent("site", r.old.Site, r.successor.Site)
	edit.Owner = changeIfDifferent("owner", r.old.Owner, r.successor.Owner)
	for _, tag := range r.old.Tags {
		if !slices.Contains(r.successor.Tags, tag) {
			edit.AddTags = append(edit.AddTags, tag)
			descriptions = append(descriptions, "tag "+tag)
		}
	}
	return edit, descriptions
}

// freeOldName makes the old machine's name available, if it is not yet. A revoked machine's name
// becomes free only with the next trust log entry. Usually that is the successor's approval. If the
// successor was a member already, signing the policy again supplies the entry.
func (r *replacement) freeOldName(ctx context.Context) error {
	log := r.view.Now().Log
	freeNow := log.FreeName(r.old.Name, false)
	freeAfterAnEntry := log.FreeName(r.old.Name, true)
	if freeNow == freeAfterAnEntry {
		return nil
	}
	return r.records.SignPolicyAgain(ctx, r.key)
}

func (r *replacement) planFeatureItems(ctx context.Context) error {
	for _, f := range r.features {
		if f.Offboarding.Replaced == nil {
			continue
		}
		items, err := f.Offboarding.Replaced(ctx, r.old, r.successor.ID)
		if err != nil {
			return err
		}
		r.plan.addFeatureItems(items)
	}
	return nil
}
