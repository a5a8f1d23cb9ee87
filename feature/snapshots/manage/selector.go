package manage

import (
	"google.golang.org/protobuf/proto"

	snapshotv1 "warren/api/warren/snapshot/v1"
	"warren/mesh/identity"
)

// withSelector is a copy of a plan with its scope in words. No selector is signed, since each of
// the plan's machines gets the document, and would learn the names of other customers' machines.
func (n node) withSelector(p *snapshotv1.Plan) *snapshotv1.Plan {
	p, scope := proto.CloneOf(p), p.GetScope()
	p.Selector = nil
	add := func(prefix string, names ...string) {
		for _, name := range names {
			p.Selector = append(p.Selector, prefix+name)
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
		add("", n.Host.Devices.NameOf(id))
	}
	return p
}
