package api

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/policy"
	"warren/consensus/trust"
	"warren/node/fault"
)

// Grant adds one grant for a technician to the access policy, unless the policy has it already. A
// grant allows verbs, such as "shell", on the machines that its destinations select. It can also
// give access to the register, the inventory of a firm's components, and to the monitoring.
// It implements PolicyService.
func (s policyService) Grant(ctx context.Context, req *warrenv1.GrantRequest) (*warrenv1.GrantResponse, error) {
	m := memberOf(ctx)
	current := m.currentPolicy(ctx)
	if err := current.requireTechnician(req.GetTechnician()); err != nil {
		return nil, err
	}
	if current.isExcerpt { // the caller sees only an excerpt of the policy
		return nil, fault.New(fault.Denied, "only an admin can give access").Try("warren technicians, to see who is one").Says(fault.NotAdmin)
	}

	if len(req.GetDst()) == 0 {
		return nil, fault.New(fault.Invalid, "the grant names no machines").Try("warren technicians grant %s --on SELECTOR", req.GetTechnician()).
			Says(fault.NoDevicesNamed)
	}

	period, err := periodOf(req.GetFrom(), req.GetUntil())
	if err != nil {
		return nil, err
	}
	dst, notes, err := m.resolveDestinations(ctx, current, req.GetDst())
	if err != nil {
		return nil, err
	}

	// A grant that is only for the register or the monitoring gets no default verbs.
	verbs := req.GetVerbs()
	isForSessions := req.GetRegister()+req.GetMonitor() == "" || len(req.GetUsers()) > 0
	if isForSessions && len(verbs) == 0 {
		verbs = defaultVerbs()
	}

	if t, _ := current.log.TechnicianByName(req.GetTechnician()); t.ServiceAccount && len(verbs) > 0 {
		return nil, fault.New(fault.Invalid, "%s is a service account, which can have no verb", t.Name).Try("--monitor read, --monitor write or --register read").
			Says(fault.ServiceAccount, t.Name)
	}

	out := &warrenv1.GrantResponse{Notes: notes}
	out.Text = period.NewGrant([]string{req.GetTechnician()}, dst, verbs, req.GetUsers(), req.GetRegister(), req.GetMonitor())
	revision := current.revision
	alreadyGranted := slices.Contains(policy.GrantTexts(current.text), out.GetText())
	out.Held = alreadyGranted
	if alreadyGranted {
		out.Revision = revision
		return out, nil
	}

	text, err := policy.AddGrant(current.text, out.GetText())
	if err != nil {
		return nil, fault.New(fault.Invalid, "the policy in force takes no more: %w", err).Try("warren policy show").Says(fault.PolicyMistake, err.Error())
	}
	text, removalNotes := m.withoutEndedGrants(current, text) // before Apply, which refuses too many grants
	out.Notes = append(out.Notes, removalNotes...)

	applied, err := s.Apply(ctx, &warrenv1.ApplyPolicyRequest{Policy: text, IfRevision: revision, DryRun: req.GetDryRun()})
	if err != nil {
		return nil, withoutPosition(err)
	}
	out.Revision = applied.GetRevision()
	out.Notes = append(out.Notes, current.keyNotes(out.GetText())...)
	if req.GetDryRun() {
		out.Policy = text
	}
	return out, nil
}

// withoutPosition drops the line and column from a mistake in a policy whose text the user has not written.
func withoutPosition(err error) error {
	if mistake, ok := errors.AsType[*policy.Error](err); ok {
		return fault.New(fault.Invalid, "%s", mistake.Msg).Try("warren technicians grant --help, or warren policy show").Says(fault.PolicyMistake, mistake.Msg)
	}
	return err
}

// resolveDestinations replaces customers' names in the selectors by their codes. It also returns a
// note for each selector that spans several customers, which the user may not expect.
func (m *Member) resolveDestinations(ctx context.Context, current shownPolicy, selectors []string) (dst, notes []string, _ error) {
	for _, selector := range selectors {
		if customer, ok := strings.CutPrefix(selector, "customer:"); ok {
			code, err := m.Records.Customer(ctx, customer)
			if err != nil {
				return nil, nil, err
			}
			selector = "customer:" + code
		}
		separatesCustomers := current.rules.HasBoundaries()
		if codes := current.members.CustomersOf(selector); len(codes) > 1 && separatesCustomers {
			notes = append(notes, fmt.Sprintf("%s reaches %d customers: %s", selector, len(codes), fault.FirstNames(codes)))
		}
		dst = append(dst, selector)
	}
	return dst, notes, nil
}

// defaultVerbs returns the verbs of a grant that names none: the kinds of sessions that people use.
func defaultVerbs() []string { return []string{"shell", "view", "control", "ping"} }

// suggestGrant returns a grant to suggest for a new technician, without machines: the admin chooses
// those. It returns nil if the policy already gives them access, and for a service account.
func (m *Member) suggestGrant(t trust.Technician) *warrenv1.GrantRequest {
	p := m.View.Now().Policy
	if p == nil || t.ServiceAccount || p.Gives(m.visibleLog(), t, time.Now()) {
		return nil
	}
	return &warrenv1.GrantRequest{Technician: t.Name, Verbs: defaultVerbs()}
}
