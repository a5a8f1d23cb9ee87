package sessiontest

import (
	"math"

	"warren/session"
)

// AllPorts returns the set of all TCP and UDP ports.
func AllPorts() session.Ports {
	return session.Ports{{Last: math.MaxUint16}, {UDP: true, Last: math.MaxUint16}}
}
