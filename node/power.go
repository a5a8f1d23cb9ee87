package node

import (
	"cmp"
	"context"
	"os"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/internal/power"
	"warren/mesh/gossip"
)

func (m *member) openPower() *power.Monitor {
	bus := os.Getenv("DBUS_SYSTEM_BUS_ADDRESS")
	if !m.cfg.Up.Loopback { // the nodes of demos and tests leave their host's logind alone
		bus = cmp.Or(bus, power.SystemBus)
	}
	return power.New(power.Config{Bus: bus, Changed: m.announcePower, Log: m.log.With("part", "power")})
}

func (m *member) announcePower(s power.Status) {
	var bits gossip.Power
	if s.Suspending {
		bits |= gossip.Suspending
	}
	if s.Standby {
		bits |= gossip.Standby
	}
	if bits != 0 && s.Server {
		bits |= gossip.Server
	}
	m.gossip.pool.SetPower(bits)
	m.powered.Raise()
	req := &warrenv1.AnnounceRequest{Metadata: [][]byte{m.gossip.pool.Metadata()}}
	if m.now().Pool != nil && !m.tellControllers(context.Background(), time.Second, req) && bits == 0 {
		m.links.Reconnect() // its connections have not outlasted its sleep
	}
}
