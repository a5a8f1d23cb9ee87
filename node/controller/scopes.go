package controller

import (
	"time"

	"warren/fleet"
	"warren/mesh/identity"
	"warren/node/view"
)

// Scopes is a roster with only the machines and who may read them, as any member can
// work it out. Controllers come to the same result from the same view.
func Scopes(v view.Now, now time.Time) *fleet.Roster {
	mesh := Mesh{View: v, WasUp: func(identity.NodeID) bool { return false }}
	return fleet.NewRoster(new(rosters).next(mesh, nil, now))
}
