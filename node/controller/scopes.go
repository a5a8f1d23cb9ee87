package controller

import (
	"time"

	"warren/fleet"
	"warren/mesh/identity"
	"warren/node/view"
)

// Scopes returns a roster that lists only the machines and the technicians who may read them. Any
// member can compute it, and controllers get the same result from the same view.
func Scopes(v view.Now, now time.Time) *fleet.Roster {
	mesh := Mesh{View: v, WasUp: func(identity.NodeID) bool { return false }}
	return fleet.NewRoster(new(rosterBuilder).buildRoster(mesh, nil, now))
}
