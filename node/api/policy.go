package api

import (
	"context"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	agentlessv1 "warren/api/warren/agentless/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/consensus/command"
	"warren/consensus/document"
	"warren/consensus/policy"
	"warren/consensus/trust"
	"warren/mesh/identity"
	"warren/node/directory"
	"warren/node/fault"
)

// policyService reads and changes the mesh's access policy: a text with grants, tests of those
// grants, and optionally a list of customers. With that list, customers are kept apart, and a
// caller may get only an excerpt of the policy (see shownPolicy).
type policyService struct{}

// currentPolicy returns the policy for a caller who may be about to change it. A controller that
// has just started may run from an old backup, so it first waits for any newer policy from the
// members.
func (m *Member) currentPolicy(ctx context.Context) shownPolicy {
	if m.AwaitCatchUp != nil {
		_ = m.AwaitCatchUp(ctx) // a later proposal gets the same error
	}
	return m.shownPolicy(ctx)
}

// Get implements PolicyService.
func (s policyService) Get(ctx context.Context, _ *warrenv1.GetPolicyRequest) (*warrenv1.GetPolicyResponse, error) {
	m := memberOf(ctx)
	current := m.currentPolicy(ctx)
	out := &warrenv1.GetPolicyResponse{Policy: current.text, Revision: current.revision, Excerpt: current.isExcerpt}
	if all := policyHistory(m.View.Now().Log, current.log); len(all) > 0 {
		out.Author = strings.Join(all[0].GetAuthors(), ", ")
		out.Time = all[0].GetTime()
	}
	return out, nil
}

// visibleSources returns the sources (devices or accounts that are polled without an agent) that
// the caller may read, if a controller responds quickly.
func (m *Member) visibleSources(ctx context.Context, visible policy.Visibility) (out []policy.Source) {
	ctx, cancel := context.WithTimeout(ctx, directory.OptionalWait)
	defer cancel()
	versions, _ := m.Documents.List(ctx, document.Source) // a failure only causes a spurious warning
	for _, v := range versions {
		if s := (&agentlessv1.Source{}); proto.Unmarshal(v.GetBody(), s) == nil && visible.Customer(s.GetCustomer()) {
			out = append(out, s)
		}
	}
	return out
}

// Apply validates a new policy, collects warnings about it, and then signs and commits it, unless
// this is a dry run. It implements PolicyService.
func (s policyService) Apply(ctx context.Context, req *warrenv1.ApplyPolicyRequest) (*warrenv1.ApplyPolicyResponse, error) {
	m := memberOf(ctx)
	current := m.currentPolicy(ctx)
	text, proposed, customersAdded, err := current.parseReplacement(req.GetPolicy())
	if err != nil {
		return nil, err
	}

	log := current.log
	members := current.members
	revision := current.revision
	failingTests, err := proposed.Check(members, current.rules)
	if err != nil {
		return nil, fault.New(fault.Invalid, "%w", err).Says(fault.PolicyMistake, err.Error())
	}
	if err := current.checkCustomersKept(proposed); err != nil {
		return nil, err
	}

	// Collect notes on effects that the user may not expect.
	out := &warrenv1.ApplyPolicyResponse{Revision: revision}
	startsSeparatingCustomers := proposed.HasBoundaries() && !current.rules.HasBoundaries() && current.rules != nil
	switch {
	case customersAdded:
		out.Notes = append(out.Notes, `the file has no "customers", so the mesh's list is added to it, and customers stay apart`)
	case startsSeparatingCustomers:
		out.Notes = append(out.Notes, `"customers" makes every customer's label a boundary for good: technicians see only the customers on which they have a grant`)
	}
	if t, err := m.Caller.Who(ctx); err == nil && !proposed.Gives(log, t, time.Now()) {
		if inForce := m.View.Now().Policy; inForce != nil && inForce.Gives(log, t, time.Now()) {
			out.Notes = append(out.Notes, "this policy takes away all access of "+t.Name+", who would sign it: no more terminals, screens or files on any machine")
		}
	}
	for _, w := range slices.Concat(failingTests, proposed.Warnings(members, current.sources()...)) {
		out.Notes = append(out.Notes, w.String())
	}
	out.Notes = append(out.Notes, current.newlyAssignable(proposed, text)...) // grants that a manager could widen
	text, removalNotes := m.withoutEndedGrants(current, text)
	out.Notes = append(out.Notes, removalNotes...)

	if want := req.GetIfRevision(); want != 0 && want != revision {
		return nil, fault.New(fault.Conflict, "the policy is now at revision %d, not %d", revision, want).Try("warren policy show").Says(fault.ChangedMeanwhile)
	}

	// Refuse newer syntax while any member runs a release that cannot parse it, and would therefore
	// allow nothing.
	if proposed.HasNotice() {
		if err := m.Records.Gate(ctx, command.NoticeSince, `a grant can have "notice"`); err != nil {
			return nil, err
		}
	}

	if req.GetDryRun() {
		return out, nil
	}
	_, key, err := m.Caller.Admin(ctx)
	if err != nil {
		return nil, err
	}
	if out.Revision, err = m.Records.ReplacePolicy(ctx, key, text, revision); err != nil {
		return nil, err
	}
	return out, nil
}

// checkCustomersKept refuses a policy that no longer declares a customer who has machines or
// sources.
func (s shownPolicy) checkCustomersKept(p *policy.Policy) error {
	dropped := slices.DeleteFunc(s.rules.Codes(), p.Declares)
	if len(dropped) == 0 {
		return nil
	}

	namesByCustomer := map[string][]string{}
	for d := range s.log.Devices() {
		if !d.Revoked {
			code := identity.CustomerCode(d.Customer)
			namesByCustomer[code] = append(namesByCustomer[code], d.Name)
		}
	}
	for _, source := range s.sources() {
		code := identity.CustomerCode(source.GetCustomer())
		namesByCustomer[code] = append(namesByCustomer[code], source.GetName())
	}

	for _, code := range dropped {
		if names := namesByCustomer[code]; names != nil {
			return fault.New(fault.Invalid, `"customers" leaves out %s, which still has %s`, code, fault.FirstNames(names)).
				Try(`"%s": {} in "customers", or warren customers offboard %s`, code, code).Says(fault.CustomerLeftOut, code, fault.FirstNames(names))
		}
	}
	return nil
}

// mustBeMember returns an error unless log lists id as a current member that runs warren.
func mustBeMember(log *trust.Log, id identity.NodeID) error {
	if log == nil {
		return fault.New(fault.Unavailable, "this controller is not in a mesh yet")
	}

	d, ok := log.Device(id)
	isStockClient := d.Client != nil // plain WireGuard
	switch {
	case !ok, isStockClient:
		return fault.New(fault.Denied, "node %s is not a member", id.Short()).Because("no-member")
	case d.Revoked:
		return fault.New(fault.Denied, "node %s was revoked", id.Short()).Because("revoked")
	case d.Removed:
		return fault.New(fault.Denied, "a manager has removed %s from the mesh", d.Name).Because("removed").Try("warren leave; to join again, ask for a new invite")
	case d.Ended(time.Now()): // a time-limited membership has run out
		return fault.New(fault.Denied, "the access of %s ended at %s", d.Name, formatTime(d.NotAfter)).Because("ended").Try("ask an admin for a new invite")
	}
	return nil
}
