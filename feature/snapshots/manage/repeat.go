package manage

import (
	"maps"
	"slices"
	"strings"

	snapshotv1 "warren/api/warren/snapshot/v1"
	"warren/feature/snapshots/signed"
	"warren/mesh/identity"
	"warren/node/fault"
)

// customersOf returns, in order, the customers that a plan names or whose machines it selects.
func (s Service) customersOf(plan *snapshotv1.Plan) []string {
	codes := map[string]bool{}
	for machine := range s.Trust().Devices() {
		if (signed.Plan{Plan: plan}).Selects(machine) {
			codes[identity.CustomerCode(machine.Customer)] = true
		}
	}
	for _, customer := range plan.GetScope().GetCustomers() {
		codes[identity.CustomerCode(customer)] = true
	}
	delete(codes, "")
	return slices.Sorted(maps.Keys(codes))
}

// checkKeepsCustomers refuses a repeated addition that would end the backups of a customer, as it does when
// two customers' setups use one name.
func (s Service) checkKeepsCustomers(old, plan *snapshotv1.Plan) error {
	kept := s.customersOf(plan)
	lost := slices.DeleteFunc(s.customersOf(old), func(code string) bool { return slices.Contains(kept, code) })
	if len(lost) == 0 {
		return nil
	}
	return fault.New(fault.Conflict, "there is a plan %q already, and it backs up %s", plan.GetName(), strings.Join(lost, ", ")).
		Try("another name, or warren snapshots plans set %s", plan.GetName())
}

// checkKeepsPlace refuses a repeated addition that would leave a store's backups behind.
func checkKeepsPlace(old signed.Store, draft *snapshotv1.Store) error {
	if old.GetNode() == draft.GetNode() && old.Location() == draft.GetDir()+draft.GetBucket() {
		return nil
	}
	return fault.New(fault.Conflict, "there is a store %q already, in another place", draft.GetName()).Try("another name, or warren snapshots stores set %s", draft.GetName())
}
