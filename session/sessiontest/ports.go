package sessiontest

import (
	"math"

	"warren/session"
)

// AllPorts is every port of TCP and UDP.
func AllPorts() session.Ports {
	return session.Ports{{Last: math.MaxUint16}, {UDP: true, Last: math.MaxUint16}}
}
