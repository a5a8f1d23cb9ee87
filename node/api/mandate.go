package api

import (
	"context"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/command"
	"warren/consensus/policy"
	"warren/consensus/trust"
	"warren/mesh/identity"
	"warren/node/documents"
	"warren/node/fault"
	"warren/node/records"
)

// SetMandate gives or withdraws a mandate: an admin's signed record that makes a technician the
// manager of one customer, who may approve and change that customer's devices. It implements
// PolicyService.
func (s policyService) SetMandate(ctx context.Context, req *warrenv1.SetMandateRequest) (*warrenv1.SetMandateResponse, error) {
	m := memberOf(ctx)
	_, key, err := m.Caller.Admin(ctx)
	if err != nil {
		return nil, err
	}

	snapshot := m.View.Now()
	t, known := snapshot.Log.TechnicianByName(req.GetTechnician())
	if !known || t.Revoked {
		return nil, fault.New(fault.NotFound, "no technician %.70q in this mesh", req.GetTechnician()).Try("warren technicians").
			Says(fault.NoSuchName, req.GetTechnician())
	}

	mandate, hasMandate := t.Mandate(req.GetMandate().GetCustomer())
	if !req.GetWithdraw() {
		if mandate, err = m.draftMandate(ctx, req.GetMandate()); err != nil {
			return nil, err
		}
	} else if !hasMandate {
		return nil, fault.New(fault.NotFound, "%s does not manage a customer with the code %.70q", t.Name, req.GetMandate().GetCustomer()).Try("warren technicians").
			Says(fault.DoneAlready)
	}

	// Sign once as a trial, so that a dry run fails too. Then check that every member's release can
	// read mandates.
	record := records.MandateRecord(t, mandate, snapshot.Policy)
	record.Withdrawn = req.GetWithdraw()
	sign := func(log *trust.Log) ([]*warrenv1.Statement, error) {
		if req.GetSeen() != nil && !proto.Equal(req.GetSeen(), mandateInForce(log, t, mandate.Customer)) {
			return nil, documents.Overtaken("somebody else has changed the mandate of %s for %s meanwhile", t.Name, mandate.Customer)
		}
		return records.SignMandates(log, key, record)
	}
	if _, err := sign(snapshot.Log); err != nil {
		return nil, fault.Of(err).Try("warren technicians grant --help")
	}

	out := &warrenv1.SetMandateResponse{Mandate: mandateMessage(mandate)}
	if !req.GetWithdraw() {
		// Show the admin the consequences: the rights that the manager could open by assigning
		// tags, sites and names, and whether the manager still lacks access to the machines.
		members, _ := policy.Members(snapshot.Log, time.Now())
		mandate.LongerCodes = record.GetLongerCodes() // such as big-acme for acme; their names are off limits
		out.Opens = snapshot.Policy.Opens(mandate, members)
		out.NeedsGrant = !hasGrantOn(snapshot.Policy, members, t.Name, mandate.Customer)
	}

	if req.GetDryRun() {
		return out, nil
	}
	return out, m.Records.Append(ctx, sign)
}

// mandateInForce returns a technician's mandate for a customer, which is empty if there is none.
func mandateInForce(log *trust.Log, t trust.Technician, customer string) *warrenv1.Mandate {
	t, _ = log.Technician(t.Key)
	if mandate, ok := t.Mandate(customer); ok {
		return mandateMessage(mandate)
	}
	return &warrenv1.Mandate{}
}

// draftMandate normalises the customer, tags and sites that an admin has typed to their form in
// records.
func (m *Member) draftMandate(ctx context.Context, typed *warrenv1.Mandate) (mandate trust.Mandate, err error) {
	if mandate.Customer, err = m.Records.Customer(ctx, typed.GetCustomer()); err != nil {
		return mandate, err
	}
	if !m.View.Now().Policy.Declares(mandate.Customer) {
		return mandate, fault.New(fault.Conflict, "%s is only a label of machines, and a manager needs a customer", mandate.Customer).Try("warren customers add %s", mandate.Customer).
			Says(fault.OnlyALabel, mandate.Customer)
	}

	for _, name := range typed.GetSites() {
		site, _, err := m.Records.Place(ctx, name, mandate.Customer)
		if err != nil {
			return mandate, err
		}
		if site != "" && !slices.Contains(mandate.Sites, site) {
			mandate.Sites = append(mandate.Sites, site)
		}
	}

	for _, name := range typed.GetTags() {
		if tag := strings.TrimPrefix(name, "tag:"); tag != "" && !slices.Contains(mandate.Tags, tag) {
			mandate.Tags = append(mandate.Tags, tag)
		}
	}
	return mandate, records.CheckWords("", mandate.Tags)
}

// hasGrantOn reports whether the policy gives a technician access to a machine of the customer, or
// would give it to a new one.
func hasGrantOn(p *policy.Policy, members policy.Directory, technician, code string) bool {
	members.Devices = append(slices.Clip(members.Devices), policy.Device{Roles: []string{trust.RoleDevice}, Customer: code})
	readable := policy.Compile(p, members).Readable(technician)
	return slices.ContainsFunc(readable, func(d *policy.Device) bool { return identity.SameCustomer(d.Customer, code) })
}

// outsideMandates reports whether t is a manager who could not approve the machines that use inv.
func outsideMandates(t trust.Technician, inv *warrenv1.Invite) bool {
	mandate, hasMandate := t.Mandate(inv.GetCustomer())
	return len(t.Mandates) > 0 && (!hasMandate || mandate.CheckLabels(inv.GetTags(), inv.GetSite()) != nil)
}

func mandateMessage(m trust.Mandate) *warrenv1.Mandate {
	return &warrenv1.Mandate{Customer: m.Customer, Tags: m.Tags, Sites: m.Sites}
}

func mandatesOf(t trust.Technician) (out []*warrenv1.Mandate) {
	for _, m := range t.Mandates {
		out = append(out, mandateMessage(m))
	}
	return out
}

// newlyAssignable warns of the grants that text adds to the current policy and that select machines
// by labels that a manager can assign, since the manager could widen them. p is the parsed text.
func (s shownPolicy) newlyAssignable(p *policy.Policy, text []byte) (warnings []string) {
	managers := slices.DeleteFunc(s.log.Technicians(), func(t trust.Technician) bool { return len(t.Mandates) == 0 })
	if len(managers) == 0 {
		return nil
	}

	inForce := policy.GrantTexts(s.text)
	for i, grant := range policy.GrantTexts(text) {
		if !slices.Contains(inForce, grant) {
			warnings = append(warnings, p.Grants[i].Assignable(managers)...)
		}
	}
	return warnings
}

// checkNamesStillFree runs on a controller. It refuses a manager's renaming of a machine if another
// machine has joined under that name since the manager signed it. The trust log validates such a
// change only against its state at signing, and would end up taking the name from both machines.
func checkNamesStillFree(log *trust.Log, c command.Command) error {
	body, _ := c.Body.(*warrenv1.MembersChanged)
	for _, s := range body.GetChanges() {
		var change warrenv1.Change
		committedChanges := log.Changed() // a lower sequence number is not a new change
		if !log.SignedByManager(s) || identity.Decode(s, identity.TypeChange, &change) != nil || change.GetSequence() < committedChanges {
			continue
		}
		for _, m := range change.GetMembers() {
			if holder, ok := log.DeviceByName(m.GetName()); ok && !holder.Revoked && holder.Sequence > change.GetHeadSequence() {
				return fault.New(fault.Conflict, "the name %.70q is not available", m.GetName()).Try("another name").Says(fault.NameInUse, m.GetName())
			}
		}
	}
	return nil
}
