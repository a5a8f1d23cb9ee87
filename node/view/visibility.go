package view

import (
	"sync"
	"time"

	"warren/consensus/policy"
	"warren/consensus/trust"
	"warren/mesh/identity"
)

// visibilities are the answers of Visible for one log and one policy.
type visibilities struct {
	mu          sync.Mutex
	log         *trust.Log
	policy      *policy.Policy
	from, until time.Time
	answers     map[viewer]policy.Visibility
}

type viewer struct {
	node       identity.NodeID
	technician string
}

// Visible is what may be shown to a technician or, where technician is empty, to programs on the
// machine node. While the policy cannot be read, only admins are shown any customer.
func (c *Cache) Visible(node identity.NodeID, technician string) policy.Visibility {
	now, at := c.Now(), time.Now().Round(0) // without the monotonic reading: clocks get set
	if now.PolicyErr != nil {
		t, _ := now.Log.TechnicianByName(technician)
		return policy.Visibility{All: t.Admin}
	}
	if !now.Policy.HasBoundaries() {
		return policy.Visibility{All: true}
	}
	v := &c.visible
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.log != now.Log || v.policy != now.Policy || at.Before(v.from) || !v.until.IsZero() && !at.Before(v.until) {
		v.log = now.Log
		v.policy = now.Policy
		v.answers = map[viewer]policy.Visibility{}
	}
	answer, known := v.answers[viewer{node, technician}]
	if !known {
		var members policy.Directory
		if technician == "" {
			members, v.until = now.Policy.Around(node, now.Log, at, nil)
		} else {
			members, v.until = now.Policy.Members(now.Log, at)
		}
		compiled := policy.Compile(now.Policy, members)
		answer = compiled.VisibleOn(node)
		if technician != "" {
			answer = compiled.VisibleTo(technician)
		}
		v.from = at
		v.answers[viewer{node, technician}] = answer
	}
	return answer
}
