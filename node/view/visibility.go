package view

import (
	"sync"
	"time"

	"warren/consensus/policy"
	"warren/consensus/trust"
	"warren/mesh/identity"
)

// visibilityCache has the results of Visible for one log and one policy. They are valid between
// from and until; a zero until means no end.
type visibilityCache struct {
	mu          sync.Mutex
	log         *trust.Log
	policy      *policy.Policy
	from, until time.Time
	results     map[viewer]policy.Visibility
}

type viewer struct {
	node       identity.NodeID
	technician string
}

// Visible returns which customers a technician may see or, if technician is empty, which the
// programs on the machine node may see. While the policy cannot be read, only admins see any.
func (c *Cache) Visible(node identity.NodeID, technician string) policy.Visibility {
	now := c.Now()
	at := time.Now().Round(0) // wall time only, because the clock may be set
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
	inputsChanged := v.log != now.Log || v.policy != now.Policy
	expired := !v.until.IsZero() && !at.Before(v.until)
	if inputsChanged || at.Before(v.from) || expired {
		v.log = now.Log
		v.policy = now.Policy
		v.results = map[viewer]policy.Visibility{}
	}

	result, known := v.results[viewer{node, technician}]
	if !known {
		var members policy.Directory
		if technician == "" {
			members, v.until = now.Policy.Around(node, now.Log, at, nil)
		} else {
			members, v.until = now.Policy.Members(now.Log, at)
		}

		compiled := policy.Compile(now.Policy, members)
		result = compiled.VisibleOn(node)
		if technician != "" {
			result = compiled.VisibleTo(technician)
		}

		v.from = at
		v.results[viewer{node, technician}] = result
	}
	return result
}
