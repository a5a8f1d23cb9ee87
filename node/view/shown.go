package view

import (
	"reflect"
	"sync"

	"warren/consensus/policy"
	"warren/consensus/trust"
	"warren/mesh/identity"
)

// shown is the last answer of Shown, and what it follows from.
type shown struct {
	mu      sync.Mutex
	visible policy.Visibility
	whole   *trust.Log
	part    trust.Shown
}

// Shown has only those members, technicians and sites that the people on the machine self may see:
// what its technician may, or else the machine. All local users whom a node answers can read its
// state folder or are that technician, so it does not tell them apart. The results are equal until
// something changes. Nothing can be looked up in them while Now has no Log.
func (c *Cache) Shown(self identity.NodeID) trust.Shown {
	now := c.Now()
	if now.Log == nil || now.PolicyErr == nil && !now.Policy.HasBoundaries() || now.Log.IsController(self) {
		return now.Log.Unfiltered()
	}
	var technician string
	if t, ok := now.Log.TechnicianOfNode(self); ok && !t.Revoked {
		technician = t.Name
	}
	visible := c.Visible(self, technician)
	if visible.All {
		return now.Log.Unfiltered()
	}
	s := &c.shown
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.whole != now.Log || !reflect.DeepEqual(s.visible, visible) {
		own, _ := now.Log.Device(self)
		s.visible = visible
		s.whole = now.Log
		s.part = now.Log.Only(withOwn{visible, own.Customer})
	}
	return s.part
}

// ShownTo is log without the customers that visible hides.
func ShownTo(log *trust.Log, visible policy.Visibility) trust.Shown {
	if visible.All {
		return log.Unfiltered()
	}
	return log.Only(visible)
}

// withOwn also shows a machine's own customer, which the policy does not once the machine's
// record has ended.
type withOwn struct {
	policy.Visibility
	own string
}

func (v withOwn) Customer(label string) bool { return label == v.own || v.Visibility.Customer(label) }
