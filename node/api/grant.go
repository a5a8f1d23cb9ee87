package api

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/policy"
	"warren/consensus/trust"
	"warren/node/fault"
)

// Grant implements PolicyService.
func (s policyService) Grant(ctx context.Context, req *warrenv1.GrantRequest) (*warrenv1.GrantResponse, error) {
	m := memberOf(ctx)
	shown := m.currentPolicy(ctx)
	if err := shown.hasTechnician(req.GetTechnician()); err != nil {
		return nil, err
	}
	if shown.confined { // they have only an excerpt to add to
		return nil, fault.New(fault.Denied, "only an admin can give access").Try("warren technicians, to see who is one")
	}
	period, err := periodOf(req.GetFrom(), req.GetUntil())
	if err != nil {
		return nil, err
	}
	dst, notes, err := m.destinations(ctx, shown, req.GetDst())
	if err != nil {
		return nil, err
	}
	or := func(words []string, usual ...string) []string {
		if len(words) == 0 {
			return usual
		}
		return words
	}
	verbs := req.GetVerbs()
	if req.GetRegister() == "" || len(req.GetUsers()) > 0 {
		verbs = or(verbs, usualVerbs()...)
	}
	out := &warrenv1.GrantResponse{Notes: notes, Text: period.NewGrant([]string{req.GetTechnician()}, or(dst, "*"), verbs, req.GetUsers(), req.GetRegister())}
	revision := shown.revision
	out.Held = slices.Contains(policy.GrantTexts(shown.text), out.GetText())
	if out.GetHeld() {
		out.Revision = revision
		return out, nil
	}
	text, err := policy.AddGrant(shown.text, out.GetText())
	if err != nil {
		return nil, fault.New(fault.Invalid, "the policy in force takes no more: %w", err).Try("warren policy show")
	}
	text, ended := m.withoutEndedGrants(shown, text) // before Apply, which refuses too many grants
	out.Notes = append(out.Notes, ended...)
	applied, err := s.Apply(ctx, &warrenv1.ApplyPolicyRequest{Policy: text, IfRevision: revision, DryRun: req.GetDryRun()})
	if err != nil {
		return nil, err
	}
	out.Revision = applied.GetRevision()
	return out, nil
}

// destinations gives words with customers by their codes, and notes which reach further than
// they may seem to.
func (m *Member) destinations(ctx context.Context, shown shownPolicy, words []string) (dst, notes []string, _ error) {
	for _, word := range words {
		if customer, ok := strings.CutPrefix(word, "customer:"); ok {
			code, err := m.Records.Customer(ctx, customer)
			if err != nil {
				return nil, nil, err
			}
			word = "customer:" + code
		}
		if codes := shown.members.CustomersOf(word); len(codes) > 1 && shown.rules.HasBoundaries() {
			notes = append(notes, fmt.Sprintf("%s reaches %d customers: %s", word, len(codes), fault.FirstNames(codes)))
		}
		dst = append(dst, word)
	}
	return dst, notes, nil
}

// usualVerbs are what a technician may do where nothing else is said: of what
// sessions there are, those for people.
func usualVerbs() []string { return []string{"shell", "view", "control", "ping"} }

// offer is the grant that a new technician lacks; nil where the policy lets them
// work, and for a customer's own technician, to whom it would open all other customers.
func (m *Member) offer(t trust.Technician) *warrenv1.GrantRequest {
	p := m.View.Now().Policy
	desk, _ := m.log().Device(t.Node)
	if p == nil || p.Gives(m.log(), t, time.Now()) || p.HasBoundaries() && desk.Customer != "" {
		return nil
	}
	return &warrenv1.GrantRequest{Technician: t.Name, Dst: []string{"*"}, Verbs: usualVerbs()}
}
