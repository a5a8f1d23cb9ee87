package records

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"google.golang.org/protobuf/proto"

	agentlessv1 "warren/api/warren/agentless/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/consensus/document"
	"warren/consensus/invite"
	"warren/consensus/trust"
	"warren/mesh/identity"
	"warren/node/fault"
)

// In a service provider's mesh, each machine belongs to one customer, or else to the provider. This
// file keeps edits from mixing customers. Any gateway of a site may serve the site's addresses from
// its own LAN, so all gateways of a site must belong to one customer. This is checked before
// signing. It is not a rule of the trust log, so a log with mixed sites still verifies.

// checkCustomers rejects changes that put gateways of different customers into one site. Gateways
// that already share a site may keep or lose their customers, and may get a customer as long as no
// other gateway there has a different one.
func checkCustomers(before, after *trust.Log, changes []*warrenv1.MemberChange) error {
	siteOf := func(d trust.Device) string {
		if !d.IsGateway() {
			return ""
		}
		return trust.SiteLabel(d.Site)
	}

	for _, c := range changes {
		old, _ := before.Device(identity.NodeID(c.GetNode()))
		updated, _ := after.Device(old.ID)
		if updated.Revoked {
			continue
		}

		for _, other := range after.Gateways(siteOf(updated)) {
			if identity.SameCustomer(updated.Customer, other.Customer) {
				continue
			}

			otherOld, _ := before.Device(other.ID)
			alreadyTogether := siteOf(old) != "" && siteOf(old) == siteOf(otherOld)
			switch {
			case !alreadyTogether:
				return mixedSiteError(updated.Name, updated.Customer, other).Try("another --site, or --customer %q if %s is in that LAN", other.Customer, updated.Name)
			case updated.Customer != old.Customer && updated.Customer != "" && other.Customer != "":
				return mixedSiteError(updated.Name, updated.Customer, other).Try("one warren device set for all gateways of the site, or another --site")
			}
		}
	}
	return nil
}

// CheckNewGateway refuses to let a machine join as a gateway of another customer's site.
func CheckNewGateway(log trust.Records, name string, inv invite.Invite) error {
	if inv.Role != invite.RoleGateway {
		return nil
	}
	for _, other := range log.Gateways(trust.SiteLabel(inv.Site)) {
		if !identity.SameCustomer(other.Customer, inv.Customer) {
			return mixedSiteError(name, inv.Customer, other).Try("an invite with another --site, or with --customer %q if the machine is in that LAN", other.Customer)
		}
	}
	return nil
}

// editFor returns e with its site resolved for one machine. Records store a customer's site with
// the customer's code as a prefix, as in "acme/Main Office", so a machine that changes its customer
// changes its site too. If sites is nil, the mesh has no customers, and e is returned unchanged.
func (sites Sites) editFor(d trust.Device, e *warrenv1.RecordEdit) (*warrenv1.RecordEdit, error) {
	if sites == nil || (e.Site == nil && e.Customer == nil) {
		return e, nil
	}

	oldCode := identity.CustomerCode(d.Customer)
	siteName := strings.TrimSpace(e.GetSite())
	code := *cmp.Or(e.Customer, &oldCode) // the customer after the edit
	if e.Site == nil {
		// Only the customer is edited. Keep the site's name, without the old customer's prefix.
		siteName = identity.ShortSite(d.Site, oldCode)
		atProviderSite := siteName == d.Site && sites[trust.SiteLabel(d.Site)].Customer == ""
		if code == oldCode || atProviderSite {
			return e, nil
		}
	}

	// A machine that merely loses its customer keeps the bare name. Any other site is looked up.
	placed := Site{Name: siteName}
	if e.Site != nil || code != "" {
		var err error
		if placed, err = sites.resolveForCustomer(siteName, code); err != nil {
			return nil, err
		}
	}

	resolved := &warrenv1.RecordEdit{
		Name: e.Name, AddTags: e.GetAddTags(), RemoveTags: e.GetRemoveTags(), Site: &placed.Name, Customer: e.Customer, Owner: e.Owner, Gateway: e.Gateway,
	}
	return resolved, nil
}

// checkPollerCustomers rejects an edit that moves a machine to a customer while the machine polls a
// source (a switch, a cloud account or the like) that does not belong to that customer. The machine
// would hold the secrets and readings of that source.
func (m *Machines) checkPollerCustomers(ctx context.Context, e *warrenv1.RecordEdit) error {
	if e.GetCustomer() == "" {
		return nil
	}
	if hasCustomers := m.Editor.View.Now().Policy.HasBoundaries(); !hasCustomers {
		return nil
	}
	if _, err := m.Caller.WhoAdmin(ctx); err != nil {
		return nil // only admins read sources, and nobody else can sign the edit
	}

	sources, err := m.Editor.Documents.List(ctx, document.Source)
	if err != nil {
		return err
	}

	log := m.Editor.View.Now().Log
	moved := map[identity.NodeID]bool{}
	for _, text := range e.GetDevices() {
		id, _ := identity.ParseNodeID(text)
		if d, ok := log.Device(id); ok && !identity.SameCustomer(d.Customer, e.GetCustomer()) {
			moved[id] = true
		}
	}

	for _, v := range sources {
		s := &agentlessv1.Source{}
		if proto.Unmarshal(v.GetBody(), s) != nil || PollerFitsCustomer(e.GetCustomer(), s) {
			continue
		}
		for _, poller := range Pollers(s, log) {
			if moved[poller.ID] {
				return fault.New(fault.Conflict, "%s polls the source %s, which does not belong to the customer %s", poller.Name, s.GetName(), e.GetCustomer()).
					Try("warren sources set %s --poller NODE, or remove the source", s.GetName()).Says(fault.PollsForOther, poller.Name, s.GetName())
			}
		}
	}
	return nil
}

func mixedSiteError(name, customer string, other trust.Device) *fault.Error {
	owner := func(customer string) string {
		if customer == "" {
			return "no customer"
		}
		return fmt.Sprintf("customer %q", customer)
	}

	return fault.New(fault.Conflict, "the gateways of site %q must belong to one customer, since each can take over its LAN, but %s belongs to %s and %s would belong to %s",
		other.Site, other.Name, owner(other.Customer), name, owner(customer)).Because("other-customer").Says(fault.MixedSite, other.Site)
}
