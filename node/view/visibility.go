package view

import (
	"sync"
	"time"

	"warren/consensus/policy"
	"warren/consensus/trust"
	"warren/mesh/identity"
)

// In a service provider's mesh, the policy decides which customers' data each technician and each
// machine may see. Computing that means compiling the policy, so the results are cached.

// visibilityCache has the results of Visible for one log and one policy. Memberships and grants can
// begin and end, so the results are valid only between from and until; a zero until means no end.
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
	snapshot := c.Now()
	at := time.Now().Round(0) // wall time only, because the clock may be set
	if snapshot.PolicyErr != nil {
		t, _ := snapshot.Log.TechnicianByName(technician)
		return policy.Visibility{All: t.Admin}
	}
	if hasCustomers := snapshot.Policy.HasBoundaries(); !hasCustomers {
		return policy.Visibility{All: true}
	}

	cache := &c.visible
	cache.mu.Lock()
	defer cache.mu.Unlock()
	inputsChanged := cache.log != snapshot.Log || cache.policy != snapshot.Policy
	expired := !cache.until.IsZero() && !at.Before(cache.until)
	if inputsChanged || at.Before(cache.from) || expired {
		cache.log = snapshot.Log
		cache.policy = snapshot.Policy
		cache.results = map[viewer]policy.Visibility{}
	}

	result, known := cache.results[viewer{node, technician}]
	if !known {
		// A machine's rights depend only on the members that concern it; a technician's on all.
		var members policy.Directory
		if technician == "" {
			members, cache.until = snapshot.Policy.Around(node, snapshot.Log, at, nil)
		} else {
			members, cache.until = snapshot.Policy.Members(snapshot.Log, at)
		}

		compiled := policy.Compile(snapshot.Policy, members)
		result = compiled.VisibleOn(node)
		if technician != "" {
			result = compiled.VisibleTo(technician)
		}

		cache.from = at
		cache.results[viewer{node, technician}] = result
	}
	return result
}
