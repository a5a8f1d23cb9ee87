package api

import (
	"context"
	"sync"
	"time"

	"warren/consensus/policy"
	"warren/consensus/trust"
	"warren/internal/textfile"
	"warren/node/fault"
	"warren/node/view"
)

// shownPolicy is the current access policy and the members, as the local caller may see them. In a
// mesh that serves several customers, a technician sees only the customers that concern them.
type shownPolicy struct {
	log      trust.Shown      // the visible machines and technicians
	members  policy.Directory // the same, in the form that the policy is evaluated against
	revision uint64
	// rules is nil if there is no policy, or if it cannot be read; err then says why.
	rules *policy.Policy
	err   error
	text  []byte
	// isExcerpt is set if some customers are hidden. text is then only an excerpt.
	isExcerpt bool
	sources   func() []policy.Source // fetches the devices polled without an agent, on first use
}

func (m *Member) shownPolicy(ctx context.Context) shownPolicy {
	snapshot := m.View.Now()
	visible := m.Caller.Visible(ctx)
	s := shownPolicy{log: view.ShownTo(snapshot.Log, visible), rules: snapshot.Policy, err: snapshot.PolicyErr, text: snapshot.PolicyText, isExcerpt: !visible.All}
	s.sources = sync.OnceValue(func() []policy.Source { return m.visibleSources(ctx, visible) })
	_, s.revision = snapshot.Log.Policy()
	s.members, _ = policy.Members(s.log, time.Now())
	if !s.isExcerpt {
		return s
	}

	// Remove everything about hidden customers.
	s.rules = snapshot.Policy.Shown(visible, s.members, s.sources()...)
	t, _ := m.Caller.Who(ctx) // a caller who is not a technician sees what applies to this machine
	s.text = s.rules.Excerpt(s.members, t.Name, m.Self)
	if s.err != nil { // the original error quotes the policy
		s.err = fault.New(fault.Unavailable, "this machine cannot read the policy").Says(fault.PolicyUnreadable)
	}
	return s
}

// grantText returns the text of rules.Grants[i].
func (s shownPolicy) grantText(i int) string {
	if s.isExcerpt {
		return s.rules.Grants[i].Text()
	}
	return policy.GrantText(s.text, i)
}

// parseReplacement parses a file that is to replace the policy. If the file declares no customers,
// and so would end the separation between them, it adds the current customers to text and p, and
// sets customersAdded.
func (s shownPolicy) parseReplacement(file []byte) (text []byte, p *policy.Policy, customersAdded bool, err error) {
	if text, err = textfile.Decode(file); err == nil {
		p, err = policy.Parse(text)
	}
	// HasBoundaries reports whether a policy declares customers.
	customersAdded = err == nil && s.rules.HasBoundaries() && !p.HasBoundaries()
	if customersAdded {
		if text, err = policy.KeepCustomers(text, s.text); err == nil {
			p, err = policy.Parse(text)
		}
	}
	if err != nil {
		return nil, nil, false, fault.New(fault.Invalid, "%w", err).Says(fault.PolicyMistake, err.Error())
	}
	return text, p, customersAdded, nil
}
