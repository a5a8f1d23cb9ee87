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

// customersOf returns the sorted codes of the customers that a plan names, or whose machines it
// selects.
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

// checkKeepsCustomers guards a repeatable addition of a plan, which replaces an old plan of the
// same name. It fails if the new plan would end the backups of a customer, as happens when the
// setups of two customers use the same plan name.
func (s Service) checkKeepsCustomers(old, plan *snapshotv1.Plan) error {
	kept := s.customersOf(plan)
	lost := slices.DeleteFunc(s.customersOf(old), func(code string) bool { return slices.Contains(kept, code) })
	if len(lost) == 0 {
		return nil
	}
	return fault.New(fault.Conflict, "there is a plan %q already, and it backs up %s", plan.GetName(), strings.Join(lost, ", ")).
		Try("another name, or warren snapshots plans set %s", plan.GetName()).Says(fault.NameInUse, plan.GetName())
}

// checkKeepsLocation guards a repeatable addition of a store, which replaces an old store of the
// same name. It fails if the location differs, because the backups would be left behind.
func checkKeepsLocation(old signed.Store, draft *snapshotv1.Store) error {
	if old.GetNode() == draft.GetNode() && old.Location() == draft.GetDir()+draft.GetBucket() {
		return nil
	}
	return fault.New(fault.Conflict, "there is a store %q already, in another place", draft.GetName()).Try("another name, or warren snapshots stores set %s", draft.GetName()).
		Says(fault.NameInUse, draft.GetName())
}
