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

// Any gateway of a site may serve its routes and hosts from its own LAN, so all belong to
// one customer. That is checked before signing, and is no rule of the trust log: logs with
// sites that break it still verify.

// checkCustomers refuses changes that bring gateways of different customers together.
// Those that share a site already may keep or lose their customers, and may get one as
// long as no other has a different one.
func checkCustomers(before, after *trust.Log, changes []*warrenv1.MemberChange) error {
	siteOf := func(d trust.Device) string {
		if !d.IsGateway() {
			return ""
		}
		return trust.SiteLabel(d.Site)
	}
	for _, c := range changes {
		was, _ := before.Device(identity.NodeID(c.GetNode()))
		is, _ := after.Device(was.ID)
		if is.Revoked {
			continue
		}
		for _, other := range after.Gateways(siteOf(is)) {
			otherWas, _ := before.Device(other.ID)
			together := siteOf(was) != "" && siteOf(was) == siteOf(otherWas)
			switch {
			case identity.SameCustomer(is.Customer, other.Customer):
			case !together:
				return mixedSite(is.Name, is.Customer, other).Try("another --site, or --customer %q if %s is in that LAN", other.Customer, is.Name)
			case is.Customer != was.Customer && is.Customer != "" && other.Customer != "":
				return mixedSite(is.Name, is.Customer, other).Try("one warren device set for all gateways of the site, or another --site")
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
			return mixedSite(name, inv.Customer, other).Try("an invite with another --site, or with --customer %q if the machine is in that LAN", other.Customer)
		}
	}
	return nil
}

// editFor is an edit with the site that it means for one machine: its customer's site of that
// name. A machine that leaves a customer leaves that customer's site too. Nil sites change nothing.
func (sites Sites) editFor(d trust.Device, e *warrenv1.RecordEdit) (*warrenv1.RecordEdit, error) {
	if sites == nil || e.Site == nil && e.Customer == nil {
		return e, nil
	}
	was := identity.CustomerCode(d.Customer)
	word := strings.TrimSpace(e.GetSite())
	code := *cmp.Or(e.Customer, &was)
	if e.Site == nil {
		if word = identity.ShortSite(d.Site, was); code == was || word == d.Site && sites[trust.SiteLabel(d.Site)].Customer == "" {
			return e, nil
		}
	}
	placed := Site{Name: word}
	if e.Site != nil || code != "" {
		var err error
		if placed, err = sites.place(word, code); err != nil {
			return nil, err
		}
	}
	own := &warrenv1.RecordEdit{
		Name: e.Name, AddTags: e.GetAddTags(), RemoveTags: e.GetRemoveTags(), Site: &placed.Name, Customer: e.Customer, Owner: e.Owner, Gateway: e.Gateway,
	}
	return own, nil
}

// keepsPollers refuses to move a poller to another customer than its source's.
func (m *Machines) keepsPollers(ctx context.Context, e *warrenv1.RecordEdit) error {
	if e.GetCustomer() == "" || !m.Editor.View.Now().Policy.HasBoundaries() {
		return nil
	}
	if _, err := m.Caller.WhoAdmin(ctx); err != nil {
		return nil // only admins read sources, and nobody else can sign the edit
	}
	versions, err := m.Editor.Documents.List(ctx, document.Source)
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
	for _, v := range versions {
		s := &agentlessv1.Source{}
		if proto.Unmarshal(v.GetBody(), s) != nil || PollerFitsCustomer(e.GetCustomer(), s) {
			continue
		}
		for _, poller := range Pollers(s, log) {
			if moved[poller.ID] {
				return fault.New(fault.Conflict, "%s polls the source %s, which does not belong to the customer %s", poller.Name, s.GetName(), e.GetCustomer()).
					Try("warren sources set %s --poller NODE, or remove the source", s.GetName())
			}
		}
	}
	return nil
}

func mixedSite(name, customer string, other trust.Device) *fault.Error {
	owner := func(customer string) string {
		if customer == "" {
			return "no customer"
		}
		return fmt.Sprintf("customer %q", customer)
	}
	return fault.New(fault.Conflict, "the gateways of site %q must belong to one customer, since each can take over its LAN, but %s belongs to %s and %s would belong to %s",
		other.Site, other.Name, owner(other.Customer), name, owner(customer)).Because("other-customer")
}
