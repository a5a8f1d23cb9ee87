package view

import (
	"reflect"
	"sync"

	"warren/consensus/policy"
	"warren/consensus/trust"
	"warren/mesh/identity"
)

// In a service provider's mesh, a user must see only some customers. policy.Visibility says which,
// and trust.Shown is the trust log filtered to those customers' records.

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
// state directory. Results compare equal until something changes. Before the first log has arrived,
// the result cannot be used for lookups.
func (c *Cache) Shown(self identity.NodeID) trust.Shown {
	snapshot := c.Now()
	if snapshot.Log == nil {
		return snapshot.Log.Unfiltered()
	}
	noCustomers := snapshot.PolicyErr == nil && !snapshot.Policy.HasBoundaries()
	if noCustomers || snapshot.Log.IsController(self) {
		return snapshot.Log.Unfiltered()
	}

	var technician string
	if t, ok := snapshot.Log.TechnicianOfNode(self); ok && !t.Revoked {
		technician = t.Name
	}
	visible := c.Visible(self, technician)
	if visible.All {
		return snapshot.Log.Unfiltered()
	}

	cache := &c.shown
	cache.mu.Lock()
	defer cache.mu.Unlock()
	if cache.whole != snapshot.Log || !reflect.DeepEqual(cache.visible, visible) {
		machine, _ := snapshot.Log.Device(self)
		cache.visible = visible
		cache.whole = snapshot.Log
		cache.filtered = snapshot.Log.Only(withOwnCustomer{visible, machine.Customer})
	}
	return cache.filtered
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
	ownCustomer string
}

func (v withOwnCustomer) Customer(label string) bool {
	return label == v.ownCustomer || v.Visibility.Customer(label)
}
