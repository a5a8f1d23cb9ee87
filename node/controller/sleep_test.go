package controller

import (
	"testing"

	"warren/consensus/trust"
	"warren/mesh/gossip"
)

func TestSleepingServer(t *testing.T) {
	const desk, server = gossip.Suspending, gossip.Suspending | gossip.Server
	for name, c := range map[string]struct {
		device trust.Device
		power  gossip.Power
		want   bool
	}{
		"a desk":                   {trust.Device{}, desk, false},
		"a server":                 {trust.Device{}, server, true},
		"a desk tagged server":     {trust.Device{Tags: []string{"desk", "server"}}, desk, true},
		"a server tagged desk":     {trust.Device{Tags: []string{"desk"}}, server, false},
		"a server tagged laptop":   {trust.Device{Tags: []string{"laptop"}}, server, false},
		"a laptop that is gateway": {trust.Device{Tags: []string{"laptop"}, Roles: []string{trust.RoleGateway}}, desk, true},
		"a server that crashed":    {trust.Device{Tags: []string{"server"}}, 0, false},
	} {
		if got := SleepingServer(c.device, gossip.Member{Told: gossip.Told{Power: c.power}}); got != c.want {
			t.Errorf("%s: %v", name, got)
		}
	}
}
