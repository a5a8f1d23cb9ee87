package client

import (
	"slices"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/node/fault"
)

// OneAlert gives the alert that a person means by the beginning of an id. found are those that have it.
func OneAlert(found []*fleetv1.Alert, prefix string) (*fleetv1.Alert, error) {
	switch {
	case len(found) == 0:
		return nil, fault.New(fault.NotFound, "no alert has the id %.40q", prefix).Try("warren alerts")
	case slices.ContainsFunc(found, func(a *fleetv1.Alert) bool { return a.GetId() != found[0].GetId() }):
		return nil, fault.New(fault.Invalid, "the ids of %d alerts begin with %q", len(found), prefix).Try("more of the id")
	}
	return found[0], nil
}
