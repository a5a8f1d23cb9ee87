package controller

import (
	"testing"

	"warren/consensus/trust"
	"warren/mesh/gossip"
)

func TestMayBeOff(t *testing.T) {
	const (
		off    = 0
		desk   = gossip.Suspending
		server = gossip.Suspending | gossip.Server
	)
	tagged := func(tags ...string) trust.Device { return trust.Device{Tags: tags} }
	for name, c := range map[string]struct {
		device  trust.Device
		power   gossip.Power
		chassis string
		want    bool
	}{
		"a sleeping desk":                     {tagged(), desk, "", true},
		"a sleeping server":                   {tagged(), server, "", false},
		"a sleeping desk tagged server":       {tagged("desk", "server"), desk, "", false},
		"a sleeping server tagged desk":       {tagged("desk"), server, "", true},
		"a sleeping server tagged laptop":     {tagged("laptop"), server, "", true},
		"a sleeping laptop that is a gateway": {trust.Device{Tags: []string{"laptop"}, Roles: []string{trust.RoleGateway}}, desk, "laptop", false},
		"a server that crashed":               {tagged("server"), off, "", false},
		"an untagged desktop":                 {tagged(), off, "desktop", false},
		"a desktop tagged desk":               {tagged("desk"), off, "desktop", true},
		"a machine tagged laptop":             {tagged("laptop"), off, "", true},
		"an untagged laptop":                  {tagged(), off, "laptop", true},
		"a laptop tagged server":              {tagged("server"), off, "laptop", false},
		"a server tagged intermittent":        {tagged("server", "intermittent"), off, "", true},
		"a technician's machine":              {trust.Device{Roles: []string{trust.RoleTechnician}}, off, "", true},
	} {
		if got := MayBeOff(c.device, gossip.Member{Told: gossip.Told{Power: c.power}}, c.chassis); got != c.want {
			t.Errorf("%s may be off: %v", name, got)
		}
	}
}
