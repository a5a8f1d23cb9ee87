package view

import (
	"reflect"
	"sync"

	"warren/consensus/policy"
	"warren/consensus/trust"
	"warren/mesh/identity"
)

// shownCache is the last result of Shown, with the inputs that it was computed from.
type shownCache struct {
	mu       sync.Mutex
	visible  policy.Visibility
	whole    *trust.Log
	filtered trust.Shown
}

// Shown returns the log filtered to the members, technicians and sites that users of the machine
// self may see. It uses the rights of the machine's technician, or else of the machine. It does not
// distinguish local users, since every user that a node serves is that technician or can read the
// state directory. Results compare equal until something changes. While Now has no Log, the result
// cannot be used for lookups.
func (c *Cache) Shown(self identity.NodeID) trust.Shown {
	now := c.Now()
	if now.Log == nil {
		return now.Log.Unfiltered()
	}
	noCustomers := now.PolicyErr == nil && !now.Policy.HasBoundaries()
	if noCustomers || now.Log.IsController(self) {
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
		s.filtered = now.Log.Only(withOwnCustomer{visible, own.Customer})
	}
	return s.filtered
}

// ShownTo returns log without the customers that visible hides.
func ShownTo(log *trust.Log, visible policy.Visibility) trust.Shown {
	if visible.All {
		return log.Unfiltered()
	}
	return log.Only(visible)
}

// withOwnCustomer also shows a machine's own customer, which the policy hides once the machine's
// membership has ended.
type withOwnCustomer struct {
	policy.Visibility
	own string
}

func (v withOwnCustomer) Customer(label string) bool {
	return label == v.own || v.Visibility.Customer(label)
}
