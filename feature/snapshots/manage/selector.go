package manage

import (
	"google.golang.org/protobuf/proto"

	snapshotv1 "warren/api/warren/snapshot/v1"
	"warren/mesh/identity"
)

// withSelector returns a copy of a plan with a selector that spells out its scope. The selector is not
// part of the signed document, since each of the plan's machines gets that document, and would learn
// the names of other customers' machines.
func (s Service) withSelector(plan *snapshotv1.Plan) *snapshotv1.Plan {
	plan = proto.CloneOf(plan)
	scope := plan.GetScope()
	plan.Selector = nil
	add := func(prefix string, names ...string) {
		for _, name := range names {
			plan.Selector = append(plan.Selector, prefix+name)
		}
	}
	if scope.GetAll() {
		add("", "true")
	}
	add("customer:", scope.GetCustomers()...)
	add("site:", scope.GetSites()...)
	add("tag:", scope.GetTags()...)
	for _, raw := range scope.GetNodes() {
		var id identity.NodeID
		copy(id[:], raw)
		add("", s.Host.Devices.NameOf(id))
	}
	return plan
}
