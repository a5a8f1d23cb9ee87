package api

import (
	"context"
	"sync"
	"time"

	"warren/consensus/policy"
	"warren/consensus/trust"
	"warren/node/fault"
	"warren/node/view"
)

// shownPolicy is the policy in force and the members, as the local caller may be shown them.
type shownPolicy struct {
	log      trust.Shown
	members  policy.Directory
	revision uint64
	// rules is nil where there is no policy, or err says why it cannot be read.
	rules *policy.Policy
	err   error
	text  []byte
	// confined says that some customers are hidden. text is an excerpt then.
	confined bool
	sources  func() []policy.Source
}

func (m *Member) shownPolicy(ctx context.Context) shownPolicy {
	now := m.View.Now()
	visible := m.Caller.Visible(ctx)
	s := shownPolicy{log: view.ShownTo(now.Log, visible), rules: now.Policy, err: now.PolicyErr, text: now.PolicyText, confined: !visible.All}
	s.sources = sync.OnceValue(func() []policy.Source { return m.sources(ctx, visible) })
	_, s.revision = now.Log.Policy()
	s.members, _ = policy.Members(s.log, time.Now())
	if !s.confined {
		return s
	}
	s.rules = now.Policy.Shown(visible, s.members, s.sources()...)
	t, _ := m.Caller.Who(ctx) // whoever is no technician is shown what applies to the machine
	s.text = s.rules.Excerpt(s.members, t.Name, m.Self)
	if s.err != nil { // it quotes the text
		s.err = fault.New(fault.Unavailable, "this machine cannot read the policy")
	}
	return s
}

// grantText is the text of the grant at a place in rules.Grants.
func (s shownPolicy) grantText(i int) string {
	if s.confined {
		return s.rules.Grants[i].Text()
	}
	return policy.GrantText(s.text, i)
}

// read parses a file that is to replace the policy. Where it would end the boundaries between
// customers, kept is set, and text and p have the customers in force.
func (s shownPolicy) read(file []byte) (text []byte, p *policy.Policy, kept bool, err error) {
	text = policy.Text(file)
	p, err = policy.Parse(text)
	if kept = err == nil && s.rules.HasBoundaries() && !p.HasBoundaries(); kept {
		if text, err = policy.KeepCustomers(text, s.text); err == nil {
			p, err = policy.Parse(text)
		}
	}
	if err != nil {
		return nil, nil, false, fault.New(fault.Invalid, "%w", err)
	}
	return text, p, kept, nil
}
