package client

import (
	"slices"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/node/fault"
)

// OneAlert returns the alert that a user means by an ID prefix. found holds the alerts whose IDs
// have that prefix. It fails if there is no such alert, or if the prefix is ambiguous.
func OneAlert(found []*fleetv1.Alert, prefix string) (*fleetv1.Alert, error) {
	switch {
	case len(found) == 0:
		return nil, fault.New(fault.NotFound, "no alert has the id %.40q", prefix).Try("warren alerts").Says(fault.Gone)
	case slices.ContainsFunc(found, func(a *fleetv1.Alert) bool { return a.GetId() != found[0].GetId() }):
		return nil, fault.New(fault.Invalid, "the ids of %d alerts begin with %q", len(found), prefix).Try("more of the id")
	}
	return found[0], nil
}
