package trust

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"

	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
	"warren/mesh/identity"
)

// edit is all that changes made of one machine's record.
type edit struct {
	*warrenv1.MemberChange // the newest of each field
	routes                 []netip.Prefix
	client                 *Client
}

// amended is a first record with what changes made of it.
func (l *Log) amended(first Device) Device {
	if l.changes.edits.len() == 0 && l.sites.byLabel.len() == 0 {
		return first
	}
	e, ok := l.changes.edits.get(first.ID[:])
	if ok {
		first = e.apply(first)
	}
	if first.IsGateway() {
		if s, ok := l.sites.byLabel.get([]byte(SiteLabel(first.Site))); ok {
			first.Routes = s.prefixes
		}
	}
	holder, taken := l.changes.names.get([]byte(first.Name))
	if taken && holder == first.ID && l.contested(first) ||
		taken && holder != first.ID && !l.Revoked(kindNode, holder[:]) || l.sites.names.has([]byte(first.Name)) && !l.Revoked(kindNode, first.ID[:]) {
		// Controllers refuse a newcomer this name. Where one was made to take
		// it in, nobody is to be mistaken for the machine that bears it.
		first.Name = fmt.Sprintf("%.50s-%s", first.Name, first.ID.Short())
	}
	return first
}

func (e edit) apply(d Device) Device {
	if e.Name != nil {
		d.Name = e.GetName()
	}
	if e.Tags != nil {
		d.Tags = e.GetTags().GetValues()
	}
	if e.Site != nil {
		d.Site = e.GetSite()
	}
	if e.Customer != nil {
		d.Customer = e.GetCustomer()
	}
	if e.Owner != nil {
		d.Owner = e.GetOwner()
	}
	if e.Gateway != nil && e.GetGateway() != slices.Contains(d.Roles, RoleGateway) {
		d.first = d.Roles
		d.Roles = slices.DeleteFunc(slices.Clone(d.Roles), func(r string) bool { return r == RoleGateway })
		if e.GetGateway() {
			d.Roles = append(d.Roles, RoleGateway)
		} else if len(d.Roles) == 0 {
			d.Roles = []string{RoleDevice}
		}
	}
	if e.Routes != nil {
		d.Routes = e.routes
	}
	if !slices.Contains(d.Roles, RoleGateway) {
		d.Routes = nil
	}
	if name := e.GetConfirmedBy(); name != "" {
		d.Unconfirmed = false
		d.Approver = name
	}
	if removal := e.GetRemoval(); removal != nil {
		d.Removed = true
		d.Final = true
		d.NotAfter = unix(removal.GetTime())
	}
	d.Client = e.client
	return d
}

// edit makes a change of one machine, and says how many admins must sign it.
func (p past) edit(m *warrenv1.MemberChange) (need uint32, err error) {
	first, ok := p.live(m.GetNode())
	if !ok {
		return 0, fmt.Errorf("%w: no machine %.32x in the mesh", ErrUnauthorised, m.GetNode())
	}
	if proto.Equal(m, &warrenv1.MemberChange{Node: m.GetNode()}) {
		return 0, fmt.Errorf("%w: a change of machine %s that changes nothing", ErrInvalid, first.ID.Short())
	}
	e, known := p.changes.edits.get(first.ID[:])
	before := first
	if known {
		before = e.apply(first)
	}
	if err := checkStanding(before, m); err != nil {
		return 0, err
	}
	e = edit{MemberChange: merged(e.MemberChange, m), routes: e.routes, client: e.client}
	if m.Gateway != nil && !m.GetGateway() && m.Routes == nil {
		e.Routes, e.routes = &warrenv1.TextList{}, nil // or they would be back with the role
	}
	if m.Client != nil {
		if e.client, err = p.client(before, m.GetClient()); err != nil {
			return 0, err
		}
	}
	after := e.apply(first)
	if after.Client != nil && after.IsGateway() {
		return 0, fmt.Errorf("%w: %s is a WireGuard client, so it cannot be a gateway", ErrInvalid, before.Name)
	}
	if m.Routes != nil {
		if e.routes, err = p.routes(m.GetRoutes().GetValues(), after.Roles); err != nil {
			return 0, err
		}
	}
	if err := after.words(); err != nil {
		return 0, err
	}
	if m.Name != nil {
		if err := p.rename(first, before.Name, after.Name); err != nil {
			return 0, err
		}
	}
	p.changes.edits = p.changes.edits.with(first.ID[:], e)
	p.indexGateway(before, after)
	if m.Client != nil {
		need = p.thresholds.gateway
	}
	return max(need, p.deviceThreshold(before.Roles), p.deviceThreshold(after.Roles)), nil
}

// checkStanding checks what a change means for an unconfirmed or a removed machine.
func checkStanding(d Device, m *warrenv1.MemberChange) error {
	switch removal := m.GetRemoval(); {
	case m.GetConfirmedBy() != "" && !d.Unconfirmed:
		return fmt.Errorf("%w: %s needs no confirmation", ErrInvalid, d.Name)
	case (d.Unconfirmed || d.Removed) && (m.GetGateway() || m.Client != nil):
		return fmt.Errorf("%w: %s is unconfirmed or removed, so it cannot have another role", ErrInvalid, d.Name)
	case removal == nil:
	case d.Removed:
		return fmt.Errorf("%w: %s has been removed already", ErrInvalid, d.Name)
	case removal.GetTime() == 0 || !validPeriod(0, removal.GetTime()) || !identity.ValidText(removal.GetReason(), MaxReason):
		return fmt.Errorf("%w: a removal needs a time, and a reason of one line with at most %d bytes", ErrInvalid, MaxReason)
	}
	return nil
}

// rename gives a machine a name that nobody bears or bore first: the log keeps
// first names reserved, and who reads the log alone goes by them.
func (p past) rename(d Device, before, after string) error {
	if err := CheckName(after); err != nil {
		return err
	}
	if p.deviceNamed(after, d.ID) {
		return fmt.Errorf("%w: device name %s", ErrDuplicate, after)
	}
	if err := p.unusedBySites(after); err != nil {
		return err
	}
	if p.changes.bears(before, d.ID) {
		p.changes.names = p.changes.names.without([]byte(before))
	}
	if after != d.Name {
		p.changes.names = p.changes.names.with([]byte(after), d.ID)
	}
	return nil
}

// deviceNamed reports whether a machine other than except bore a name, or had joined
// under it.
func (p past) deviceNamed(name string, except identity.NodeID) bool {
	holders := slices.Collect(p.listing.all([]byte(name + "\x00")))
	if holder, ok := p.changes.names.get([]byte(name)); ok {
		holders = append(holders, holder)
	}
	return slices.ContainsFunc(holders, func(id identity.NodeID) bool {
		_, live := p.live(id[:])
		return live && id != except
	})
}

// merged is older, nil for none, with the fields that newer sets.
func merged(older, newer *warrenv1.MemberChange) *warrenv1.MemberChange {
	out := &warrenv1.MemberChange{}
	proto.Merge(out, older)
	if newer.Tags != nil { // else a list grows by the newer one
		out.Tags = nil
	}
	if newer.Routes != nil {
		out.Routes = nil
	}
	proto.Merge(out, newer)
	out.Client = nil // edit.client has it
	return out
}

// Mistaken reports whether a machine's first name belongs to another machine, a route,
// a host or an exit by a change: nil, or an ErrDuplicate. The log takes such a machine
// in, for its own rules know nothing of changes; those who order entries refuse it.
func (l *Log) Mistaken(id identity.NodeID) error {
	d, ok := l.devices.get(id[:])
	if !ok {
		return nil
	}
	holder, given := l.changes.names.get([]byte(d.Name))
	if given && holder != id && !l.folded.has(kindNode, holder[:]) {
		return fmt.Errorf("%w: device name %s", ErrDuplicate, d.Name)
	}
	return l.unusedBySites(d.Name)
}

// MistakenTechnician is Mistaken for a person, who cannot work from a client either.
func (l *Log) MistakenTechnician(key []byte) error {
	t, _ := l.technicians.get(key)
	if d, _ := l.Device(t.Node); d.Client != nil {
		return fmt.Errorf("%w: %s is a WireGuard client", ErrDuplicate, d.Name)
	}
	return l.unusedBySites(t.Name)
}

// Names are all that a machine was ever called, the first name first.
func (l *Log) Names() map[identity.NodeID][]string {
	out := make(map[identity.NodeID][]string, l.devices.len())
	for d := range l.devices.all(nil) {
		out[d.ID] = append(out[d.ID], d.Name)
	}
	for _, s := range l.Changes(0) {
		var m warrenv1.Change
		if proto.Unmarshal(s.GetPayload(), &m) != nil {
			continue // it is verified: it cannot be
		}
		for _, one := range m.GetMembers() {
			if one.Name != nil && len(one.GetNode()) == len(identity.NodeID{}) {
				id := identity.NodeID(one.GetNode())
				out[id] = append(out[id], one.GetName())
			}
		}
	}
	maps.DeleteFunc(out, func(id identity.NodeID, _ []string) bool { return l.hidesMachine(id) })
	return out
}

// FormerlyNamed finds the machine whose first record has a name that it no
// longer bears.
func (l *Log) FormerlyNamed(name string) (Device, bool) {
	id, ok := l.names.get([]byte(name))
	if !ok {
		return Device{}, false
	}
	d, ok := l.Device(id)
	return d, ok && d.Name != name
}

// Reversals are the changes that give machines back what the last change of each
// took; their own reversals bring that one back. Who was never changed has none.
func (l *Log) Reversals(machines []identity.NodeID) (map[identity.NodeID]*warrenv1.MemberChange, error) {
	type record struct {
		before Device // as it was before the last change
		last   *warrenv1.MemberChange
	}
	records := make(map[identity.NodeID]*record, len(machines))
	for _, id := range machines {
		first, _ := l.devices.get(id[:])
		records[id] = &record{before: first}
	}
	for c := range l.changes.list.all(nil) {
		var m warrenv1.Change
		if err := proto.Unmarshal(c.statement.GetPayload(), &m); err != nil {
			return nil, err
		}
		for _, next := range m.GetMembers() {
			r := records[identity.NodeID(next.GetNode())]
			if r == nil {
				continue
			}
			if r.last != nil {
				prior := edit{MemberChange: r.last}
				if r.last.Routes != nil {
					prior.routes, _ = l.routes(r.last.GetRoutes().GetValues(), []string{RoleGateway})
				}
				r.before = prior.apply(r.before)
			}
			r.last = next
		}
	}
	out := make(map[identity.NodeID]*warrenv1.MemberChange, len(records))
	for id, r := range records {
		if r.last == nil {
			continue
		}
		// A confirmation, a removal and becoming a client cannot be undone.
		if back := reversal(r.before, r.last); !proto.Equal(back, &warrenv1.MemberChange{Node: id[:]}) {
			out[id] = back
		}
	}
	return out, nil
}

// reversal sets the fields that m sets to what d has.
func reversal(d Device, m *warrenv1.MemberChange) *warrenv1.MemberChange {
	out := &warrenv1.MemberChange{Node: m.GetNode()}
	if m.Name != nil {
		out.Name = &d.Name
	}
	if m.Tags != nil {
		out.Tags = &warrenv1.TextList{Values: d.Tags}
	}
	if m.Site != nil {
		out.Site = &d.Site
	}
	if m.Customer != nil {
		out.Customer = &d.Customer
	}
	if m.Owner != nil {
		out.Owner = &d.Owner
	}
	if m.Gateway != nil {
		gateway := slices.Contains(d.Roles, RoleGateway)
		out.Gateway = &gateway
	}
	if m.Routes != nil || m.Gateway != nil {
		out.Routes = &warrenv1.TextList{}
		for _, p := range d.Routes {
			out.Routes.Values = append(out.Routes.Values, p.String())
		}
	}
	return out
}
