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

// A machine's "original record" comes from the log entry that admitted it. Later edits are signed
// separately as "changes", and are laid over the original at each look-up. Entries are verified
// without regard to changes, so a newcomer can clash with a name that a change has assigned; this
// file deals with that too. A logAt is the log as it stood when a change was signed.

// recordEdit is the combined effect of all changes on one machine's original record.
type recordEdit struct {
	*warrenv1.MemberChange                // the newest value of each field
	routes                 []netip.Prefix // MemberChange.Routes, parsed
	client                 *Client        // set if the device is a stock WireGuard client
}

// applyChanges returns a machine's original record with all signed changes applied.
func (l *Log) applyChanges(d Device) Device {
	if l.changes.edits.len() == 0 && l.sites.byLabel.len() == 0 {
		return d
	}

	e, ok := l.changes.edits.get(d.ID[:])
	if ok {
		d = e.applyTo(d)
	}
	// A gateway serves the routes of its site.
	if d.IsGateway() {
		if s, ok := l.sites.byLabel.get([]byte(SiteLabel(d.Site))); ok {
			d.Routes = s.prefixes
		}
	}

	// A name is contested if a customer's manager may have assigned it although another machine
	// joined under it.
	holder, taken := l.changes.names.get([]byte(d.Name))
	isContested := taken && holder == d.ID && l.isNameContested(d)
	if isContested || l.isNameUsedByOther(d, holder, taken) {
		// Controllers refuse to admit a newcomer under a name that is in use. If a controller has
		// done so anyway, the suffix keeps the machine from being mistaken for the name's holder.
		d.Name = fmt.Sprintf("%.50s-%s", d.Name, d.ID.Short())
	}
	return d
}

// isNameUsedByOther reports whether a change has given d's name to another machine that is not
// revoked, or, unless d is revoked, to a route, host or exit. holder and taken are the result of
// looking the name up in l.changes.names.
func (l *Log) isNameUsedByOther(d Device, holder identity.NodeID, taken bool) bool {
	if taken && holder != d.ID && !l.Revoked(kindNode, holder[:]) {
		return true
	}
	return l.sites.names.has([]byte(d.Name)) && !l.Revoked(kindNode, d.ID[:])
}

// applyTo returns d with the edited fields replaced.
func (e recordEdit) applyTo(d Device) Device {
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
		d.originalRoles = d.Roles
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
		d.NotAfter = timeFromUnix(removal.GetTime())
	}
	d.Client = e.client
	return d
}

// editMember checks and applies a change of one machine, and returns how many admins must sign it.
func (l logAt) editMember(edit *warrenv1.MemberChange) (requiredAdmins uint32, err error) {
	original, ok := l.findMember(edit.GetNode())
	if !ok {
		return 0, fmt.Errorf("%w: no machine %.32x in the mesh", ErrUnauthorised, edit.GetNode())
	}
	if proto.Equal(edit, &warrenv1.MemberChange{Node: edit.GetNode()}) {
		return 0, fmt.Errorf("%w: a change of machine %s that changes nothing", ErrInvalid, original.ID.Short())
	}

	merged, known := l.changes.edits.get(original.ID[:])
	before := original
	if known {
		before = merged.applyTo(original)
	}
	if err := checkConfirmationAndRemoval(before, edit); err != nil {
		return 0, err
	}

	// Merge the change into the earlier ones.
	merged = recordEdit{MemberChange: mergeMemberChanges(merged.MemberChange, edit), routes: merged.routes, client: merged.client}
	if edit.Gateway != nil && !edit.GetGateway() && edit.Routes == nil {
		// Clear the routes, or they would return when the machine becomes a gateway again.
		merged.Routes = &warrenv1.TextList{}
		merged.routes = nil
	}
	if edit.Client != nil {
		if merged.client, err = l.registerClient(before, edit.GetClient()); err != nil {
			return 0, err
		}
	}

	// Check the record that results.
	after := merged.applyTo(original)
	if after.Client != nil && after.IsGateway() {
		return 0, fmt.Errorf("%w: %s is a WireGuard client, so it cannot be a gateway", ErrInvalid, before.Name)
	}
	if edit.Routes != nil {
		if merged.routes, err = l.parseRoutes(edit.GetRoutes().GetValues(), after.Roles); err != nil {
			return 0, err
		}
	}
	if err := after.checkLabels(); err != nil {
		return 0, err
	}
	if edit.Name != nil {
		if err := l.renameDevice(original, before.Name, after.Name); err != nil {
			return 0, err
		}
	}

	// Store the edit. The most sensitive role, before or after, decides how many admins must sign.
	l.changes.edits = l.changes.edits.with(original.ID[:], merged)
	l.indexGateway(before, after)
	if edit.Client != nil {
		requiredAdmins = l.thresholds.gateway
	}
	return max(requiredAdmins, l.deviceThreshold(before.Roles), l.deviceThreshold(after.Roles)), nil
}

// checkConfirmationAndRemoval checks the rules for confirming a machine that joined by a long-lived
// invite link, and for a manager's removal of a machine. It also refuses a new role for a machine
// that is unconfirmed or removed.
func checkConfirmationAndRemoval(d Device, m *warrenv1.MemberChange) error {
	addsRole := m.GetGateway() || m.Client != nil
	switch removal := m.GetRemoval(); {
	case m.GetConfirmedBy() != "" && !d.Unconfirmed:
		return fmt.Errorf("%w: %s needs no confirmation", ErrInvalid, d.Name)
	case (d.Unconfirmed || d.Removed) && addsRole:
		return fmt.Errorf("%w: %s is unconfirmed or removed, so it cannot have another role", ErrInvalid, d.Name)
	case removal == nil:
		return nil
	case d.Removed:
		return fmt.Errorf("%w: %s has been removed already", ErrInvalid, d.Name)
	case removal.GetTime() == 0 || !validPeriod(0, removal.GetTime()) || !identity.ValidText(removal.GetReason(), MaxReason):
		return fmt.Errorf("%w: a removal needs a time, and a reason of one line with at most %d bytes", ErrInvalid, MaxReason)
	}
	return nil
}

// renameDevice records the new name of the machine whose original record is d. No other machine may
// have that name or have joined under it: the log keeps original names reserved, and members that
// read the log without the changes still use them.
func (l logAt) renameDevice(d Device, before, after string) error {
	if err := CheckName(after); err != nil {
		return err
	}
	if l.hasDeviceNamed(after, d.ID) {
		return fmt.Errorf("%w: device name %s", ErrDuplicate, after)
	}
	if err := l.checkUnusedBySites(after); err != nil {
		return err
	}

	if l.changes.assignsName(before, d.ID) {
		l.changes.names = l.changes.names.without([]byte(before))
	}
	if after != d.Name {
		l.changes.names = l.changes.names.with([]byte(after), d.ID)
	}
	return nil
}

// hasDeviceNamed reports whether a member other than except has the name, or joined under it.
func (l logAt) hasDeviceNamed(name string, except identity.NodeID) bool {
	holders := slices.Collect(valuesUnder(l.listing, []byte(name+"\x00")))
	if holder, ok := l.changes.names.get([]byte(name)); ok {
		holders = append(holders, holder)
	}
	return slices.ContainsFunc(holders, func(id identity.NodeID) bool {
		_, live := l.findMember(id[:])
		return live && id != except
	})
}

// mergeMemberChanges returns a copy of older, which may be nil, with the fields that newer sets.
func mergeMemberChanges(older, newer *warrenv1.MemberChange) *warrenv1.MemberChange {
	out := &warrenv1.MemberChange{}
	proto.Merge(out, older)
	if newer.Tags != nil { // proto.Merge would append to the older list
		out.Tags = nil
	}
	if newer.Routes != nil {
		out.Routes = nil
	}
	proto.Merge(out, newer)
	out.Client = nil // recordEdit.client holds it
	return out
}

// Mistaken checks whether a new machine could be mistaken for something else. It returns an
// ErrDuplicate if a change has given the machine's original name to another machine, a route, a
// host or an exit. The log accepts such a machine, but controllers refuse to append its entry.
func (l *Log) Mistaken(id identity.NodeID) error {
	d, ok := l.devices.get(id[:])
	if !ok {
		return nil
	}

	holder, given := l.changes.names.get([]byte(d.Name))
	if given && holder != id && !l.folded.has(kindNode, holder[:]) { // the holder is not revoked in the chain
		return fmt.Errorf("%w: device name %s", ErrDuplicate, d.Name)
	}
	return l.checkUnusedBySites(d.Name)
}

// MistakenTechnician returns an ErrDuplicate if a technician has the name of a route, a host or an
// exit, or works from a stock WireGuard client. See Mistaken.
func (l *Log) MistakenTechnician(key []byte) error {
	t, _ := l.technicians.get(key)
	if d, _ := l.Device(t.Node); d.Client != nil {
		return fmt.Errorf("%w: %s is a WireGuard client", ErrDuplicate, d.Name)
	}
	return l.checkUnusedBySites(t.Name)
}

// Names returns all names that each machine has ever had, starting with its original name.
func (l *Log) Names() map[identity.NodeID][]string {
	out := make(map[identity.NodeID][]string, l.devices.len())
	for d := range valuesUnder(l.devices, nil) {
		out[d.ID] = append(out[d.ID], d.Name)
	}

	for _, s := range l.Changes(0) {
		var m warrenv1.Change
		if proto.Unmarshal(s.GetPayload(), &m) != nil {
			continue // a verified change always decodes
		}
		for _, member := range m.GetMembers() {
			if member.Name != nil && len(member.GetNode()) == len(identity.NodeID{}) {
				id := identity.NodeID(member.GetNode())
				out[id] = append(out[id], member.GetName())
			}
		}
	}

	maps.DeleteFunc(out, func(id identity.NodeID, _ []string) bool { return l.hidesMachine(id) })
	return out
}

// FormerlyNamed finds the machine that joined under a name and no longer has it.
func (l *Log) FormerlyNamed(name string) (Device, bool) {
	id, ok := l.names.get([]byte(name))
	if !ok {
		return Device{}, false
	}
	d, ok := l.Device(id)
	return d, ok && d.Name != name
}

// Reversals returns, for each machine, the change that undoes its last change. Reversing a reversal
// restores that last change. A machine that was never changed has no reversal.
func (l *Log) Reversals(machines []identity.NodeID) (map[identity.NodeID]*warrenv1.MemberChange, error) {
	type record struct {
		before Device // as it was before the last change
		last   *warrenv1.MemberChange
	}
	records := make(map[identity.NodeID]*record, len(machines))
	for _, id := range machines {
		original, _ := l.devices.get(id[:])
		records[id] = &record{before: original}
	}

	// Replay all changes, keeping each record one change behind.
	for c := range valuesUnder(l.changes.list, nil) {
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
				prior := recordEdit{MemberChange: r.last}
				if r.last.Routes != nil {
					prior.routes, _ = l.parseRoutes(r.last.GetRoutes().GetValues(), []string{RoleGateway})
				}
				r.before = prior.applyTo(r.before)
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
		if back := reverseChange(r.before, r.last); !proto.Equal(back, &warrenv1.MemberChange{Node: id[:]}) {
			out[id] = back
		}
	}
	return out, nil
}

// reverseChange returns a change that resets the fields that m sets to their values in d.
func reverseChange(d Device, m *warrenv1.MemberChange) *warrenv1.MemberChange {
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
