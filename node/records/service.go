package records

import (
	"bytes"
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/policy"
	"warren/consensus/trust"
	"warren/mesh/identity"
	"warren/node/caller"
	"warren/node/directory"
	"warren/node/fault"
	"warren/node/view"
)

// An edit is what the user asks for, on one or more devices. It becomes an amendment: one change
// for each affected record, signed by an admin or by a manager, whose mandate covers one customer's
// devices. The edit's effect lists the changed fields, and who gains or loses access. Preview
// returns the effect with a digest (Shown), which Change can require to be still the same.

// maxEdited bounds the devices of one edit.
const maxEdited = 1000

// Service implements RecordService, the API that previews and changes members' records: their
// names, tags, sites, customers, owners and gateway role.
type Service struct {
	// Machines is called with the context of each request.
	Machines func(context.Context) *Machines
}

// Machines has the dependencies for editing the records of machines.
type Machines struct {
	Editor  *Editor
	Caller  caller.Keys // identifies the requesting user, and has their signing key
	Devices *directory.Devices
	// MayBe returns an error if a machine's operating system does not support a role.
	MayBe func(ctx context.Context, d trust.Device, role string) error
}

// Preview implements RecordService. It is open to admins, managers, and users who may see all
// customers.
func (s Service) Preview(ctx context.Context, req *warrenv1.PreviewRecordsRequest) (*warrenv1.PreviewRecordsResponse, error) {
	m := s.Machines(ctx)
	if _, err := m.Caller.WhoManager(ctx); err != nil && !m.Caller.Visible(ctx).All {
		return nil, err
	}

	edit, err := m.resolveEdit(ctx, req.GetEdit())
	if err != nil {
		return nil, err
	}
	if err := m.checkGatewaySupport(ctx, edit); err != nil {
		return nil, err
	}

	snapshot := m.Editor.View.Now()
	a, effect, err := m.draftAmendment(ctx, snapshot, edit)
	if err != nil {
		return nil, err
	}
	if _, err := m.dependentsOf(ctx, a, snapshot.Log); err != nil {
		return nil, err
	}
	return &warrenv1.PreviewRecordsResponse{Effect: effect, Shown: effectDigest(effect)}, nil
}

// Change implements RecordService. If a concurrent change comes first, it signs the edit again, as
// long as the effect still matches the preview.
func (s Service) Change(ctx context.Context, req *warrenv1.ChangeRecordsRequest) (*warrenv1.ChangeRecordsResponse, error) {
	m := s.Machines(ctx)
	_, key, err := m.Caller.Manager(ctx)
	if err != nil {
		return nil, err
	}

	edit, err := m.resolveEdit(ctx, req.GetEdit())
	if err != nil {
		return nil, err
	}
	if err := m.checkGatewaySupport(ctx, edit); err != nil {
		return nil, err
	}

	out := &warrenv1.ChangeRecordsResponse{}
	var dependents []Dependent
	out.Revision, err = m.Editor.Amend(ctx, key, func(snapshot view.Now) (a Amendment, err error) {
		if a, out.Effect, err = m.draftAmendment(ctx, snapshot, edit); err != nil {
			return a, err
		}
		if shown := req.GetShown(); shown != "" && shown != effectDigest(out.GetEffect()) {
			return a, fault.New(fault.Conflict, "something has changed in the meantime, and the effect would differ from what was shown").Try("again").
				Says(fault.ChangedSinceShown)
		}
		dependents, err = m.dependentsOf(ctx, a, snapshot.Log)
		return a, err
	})
	if err == nil {
		err = Follow(ctx, dependents)
	}
	if err != nil {
		return nil, err
	}
	return out, nil
}

// dependentsOf lists what has to follow the renames in an amendment, for a caller who may sign it.
func (m *Machines) dependentsOf(ctx context.Context, a Amendment, before *trust.Log) ([]Dependent, error) {
	who, _ := m.Caller.Who(ctx)
	if !who.Admin && len(who.Mandates) == 0 {
		return nil, nil
	}

	renames, err := renamesBy(a, before)
	if err != nil {
		return nil, err
	}
	dependents, err := m.Editor.Dependents(ctx, renames...)
	if err == nil && !who.Admin {
		err = m.Editor.checkHiddenDependents(ctx, renames)
	}
	return dependents, err
}

// resolveEdit returns a copy of e with NodeIDs in place of its selector, and with the customer's
// code in place of its name.
func (m *Machines) resolveEdit(ctx context.Context, e *warrenv1.RecordEdit) (*warrenv1.RecordEdit, error) {
	if err := CheckEdit(e); err != nil {
		return nil, err
	}

	// Expand the selectors to the devices that they match.
	finder := m.Devices.Finder(ctx)
	finder.ExpectsDevices = true
	devices, err := finder.Selected(ctx, e.GetDevices(), finder.All(ctx))
	if err != nil {
		return nil, err
	}
	if len(devices) == 0 {
		return nil, finder.NoMatch(e.GetDevices())
	}

	e = proto.CloneOf(e)
	e.Devices = nil
	for _, d := range devices {
		e.Devices = append(e.Devices, d.Record.GetId())
	}
	if e.Customer != nil {
		if _, *e.Customer, err = m.Editor.Place(ctx, "", e.GetCustomer()); err != nil {
			return nil, err
		}
	}
	return e, m.checkPollerCustomers(ctx, e)
}

// draftAmendment checks an edit, and returns the changes to sign and their effect.
func (m *Machines) draftAmendment(ctx context.Context, snapshot view.Now, e *warrenv1.RecordEdit) (a Amendment, _ *warrenv1.RecordEffect, err error) {
	visible := m.Caller.Visible(ctx)
	if a.Members, err = m.memberChanges(snapshot, visible, e); err != nil {
		return a, nil, err
	}
	if t, _ := m.Caller.Who(ctx); len(t.Mandates) > 0 { // a manager must stay within their mandates
		if err := snapshot.Log.MayChange(t, a.Members); err != nil {
			return a, nil, caller.Refusal(err)
		}
	}

	// Try the changes on a copy of the log. A site whose gateways all move is renamed with them.
	after, err := a.Preview(snapshot.Log)
	if err != nil {
		return a, nil, err
	}
	if a.Sites, err = followGateways(snapshot.Log, after); err != nil {
		return a, nil, err
	}
	if after, err = (Amendment{Sites: a.Sites}).Preview(after); err != nil {
		return a, nil, err
	}

	if !e.GetUndo() {
		err = checkSpellings(snapshot.Log, after, a.Members)
	}
	if err := cmp.Or(err, checkRoles(snapshot.Log, a.Members)); err != nil {
		return a, nil, err
	}
	return a, m.effectOf(snapshot, after, visible, a.Members), nil
}

// memberChanges returns a change for each device that e alters, and for the WireGuard clients that
// move along with their gateway.
func (m *Machines) memberChanges(snapshot view.Now, visible policy.Visibility, e *warrenv1.RecordEdit) ([]*warrenv1.MemberChange, error) {
	if err := CheckEdit(e); err != nil {
		return nil, err
	}

	var devices []trust.Device
	var ids []identity.NodeID
	for _, device := range e.GetDevices() {
		d, err := m.Devices.Live(device) // fails for a revoked or removed machine
		if err != nil {
			return nil, err
		}
		if !slices.Contains(ids, d.ID) {
			devices = append(devices, d)
			ids = append(ids, d.ID)
		}
	}

	// An undo applies the reverse of each machine's last change.
	var reversals map[identity.NodeID]*warrenv1.MemberChange
	if e.GetUndo() {
		var err error
		if reversals, err = snapshot.Log.Reversals(ids); err != nil {
			return nil, err
		}
	}

	var changes []*warrenv1.MemberChange
	var sites Sites // nil until the mesh has customers
	if hasCustomers := snapshot.Policy.HasBoundaries(); hasCustomers {
		sites = SitesOf(view.ShownTo(snapshot.Log, visible))
	}
	for _, d := range devices {
		deviceEdit, err := sites.editFor(d, e)
		if err != nil {
			return nil, err
		}
		change := changeOf(d, deviceEdit)
		if e.GetUndo() {
			if change = reversals[d.ID]; change == nil {
				return nil, fault.New(fault.Conflict, "%s was never changed, so there is nothing to undo", d.Name).Try("warren device %s", d.Name).
					Says(fault.NothingToUndo)
			}
		}
		if change != nil {
			changes = append(changes, change)
		}
	}

	return append(changes, clientsFollowing(snapshot.Log, changes, sites != nil)...), nil
}

// checkGatewaySupport rejects an edit that makes a machine a gateway if its system cannot be one.
func (m *Machines) checkGatewaySupport(ctx context.Context, e *warrenv1.RecordEdit) error {
	// Invalid edits and unknown devices pass here; memberChanges reports them.
	if !e.GetGateway() || CheckEdit(e) != nil {
		return nil
	}

	for _, device := range e.GetDevices() {
		if d, err := m.Devices.Live(device); err == nil && !d.IsGateway() {
			if err := m.MayBe(ctx, d, trust.RoleGateway); err != nil {
				return err
			}
		}
	}
	return nil
}

// checkRoles refuses to make a privately owned machine a gateway, or to take that role from a
// machine through which stock WireGuard clients connect.
func checkRoles(log *trust.Log, changes []*warrenv1.MemberChange) error {
	formerGateways := map[identity.NodeID]string{}
	for _, c := range changes {
		switch d, _ := log.Device(identity.NodeID(c.GetNode())); {
		case c.GetGateway() && d.Ownership == warrenv1.Ownership_OWNERSHIP_BYOD:
			return fault.New(fault.Denied, "%s is a private machine, so it cannot be a gateway", d.Name).Try("a managed machine in that LAN").
				Says(fault.NotManaged, d.Name)
		case c.Gateway != nil && !c.GetGateway():
			formerGateways[d.ID] = d.Name
		}
	}

	for d := range log.Devices() {
		if d.Client != nil && !d.Revoked && formerGateways[d.Client.Gateway] != "" {
			return fault.New(fault.Conflict, "%s is the gateway of the WireGuard client %s", formerGateways[d.Client.Gateway], d.Name).Try("warren revoke %s", d.Name).
				Says(fault.GatewayOfClient, formerGateways[d.Client.Gateway], d.Name)
		}
	}
	return nil
}

// CheckEdit rejects an edit that is invalid regardless of the mesh's state.
func CheckEdit(e *warrenv1.RecordEdit) error {
	if e == nil {
		return fault.New(fault.Invalid, "the request has no edit").Try("warren device set --help")
	}

	setsPlace := e.Site != nil || e.Customer != nil
	setsField := e.Name != nil || e.Owner != nil || e.Gateway != nil
	hasChanges := setsPlace || setsField || len(e.GetAddTags())+len(e.GetRemoveTags()) > 0
	switch n := len(e.GetDevices()); {
	case n == 0 || n > maxEdited:
		return fault.New(fault.Invalid, "%d devices, but 1 to %d can be changed at once", n, maxEdited).Says(fault.TooMany, strconv.Itoa(maxEdited))
	case e.GetUndo() && hasChanges:
		return fault.New(fault.Invalid, "--undo cannot be combined with other changes")
	case !e.GetUndo() && !hasChanges:
		return fault.New(fault.Invalid, "there is nothing to change").Try("warren device set --help").Says(fault.NothingToChange)
	case e.Name != nil && n > 1:
		return fault.New(fault.Invalid, "%d devices cannot have the same name", n).Try("one device at a time")
	}

	if e.Name != nil {
		if err := CheckName(strings.TrimSpace(e.GetName())); err != nil {
			return err
		}
	}
	for _, t := range e.GetAddTags() {
		if slices.Contains(e.GetRemoveTags(), t) {
			return fault.New(fault.Invalid, "tag %q cannot be both added and removed", t).Says(fault.TagBothWays, t)
		}
	}
	return CheckWords("", e.GetAddTags())
}

// CheckName rejects an invalid machine name. The error has a hint (Try), and a code by which the
// console translates it (Says).
func CheckName(name string) error {
	if !identity.ValidName(name) {
		return fault.New(fault.Invalid, "name %.200q is not valid: use 1 to %d of a-z, 0-9 and -, not starting or ending with -", name, identity.MaxName).
			Try("a name like web-1").Says(fault.BadName, name)
	}
	return nil
}

// CheckWords checks tags, and a name unless it is empty.
func CheckWords(name string, tags []string) error {
	for _, t := range tags {
		if !identity.ValidName(t) {
			return fault.New(fault.Invalid, "tag %.200q is not valid: use 1 to %d of a-z, 0-9 and -", t, identity.MaxName).Says(fault.BadTag, t)
		}
	}
	if name == "" {
		return nil
	}
	return CheckName(name)
}

// changeOf returns the change that e makes to the record d, or nil if it changes nothing.
func changeOf(d trust.Device, e *warrenv1.RecordEdit) *warrenv1.MemberChange {
	change := &warrenv1.MemberChange{Node: bytes.Clone(d.ID[:])}
	differs := false
	setText := func(into **string, want *string, have string) {
		if want != nil && strings.TrimSpace(*want) != have {
			w := strings.TrimSpace(*want)
			*into = &w
			differs = true
		}
	}
	setText(&change.Name, e.Name, d.Name)
	setText(&change.Site, e.Site, d.Site)
	setText(&change.Customer, e.Customer, d.Customer)
	setText(&change.Owner, e.Owner, d.Owner)

	tags := slices.DeleteFunc(slices.Clone(d.Tags), func(t string) bool { return slices.Contains(e.GetRemoveTags(), t) })
	for _, t := range e.GetAddTags() {
		if !slices.Contains(tags, t) {
			tags = append(tags, t)
		}
	}
	if !slices.Equal(tags, d.Tags) {
		change.Tags = &warrenv1.TextList{Values: tags}
		differs = true
	}

	if e.Gateway != nil && e.GetGateway() != d.IsGateway() {
		change.Gateway = e.Gateway
		differs = true
	}

	if !differs {
		return nil
	}
	return change
}
