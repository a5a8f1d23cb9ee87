package node

import (
	"cmp"
	"context"
	"os"
	"sync"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/internal/power"
	"warren/mesh/gossip"
)

// powerState is what this machine has announced about its sleep and reboots, so that others can
// tell its absence from a crash. It travels as bits in the machine's gossip metadata.
type powerState struct {
	// mu is held during an announcement, so that the newest state is sent last.
	mu    sync.Mutex
	sleep power.Status
	// reboots counts the announcements that have not been withdrawn.
	reboots int
}

func (m *member) openPower() *power.Monitor {
	bus := os.Getenv("DBUS_SYSTEM_BUS_ADDRESS")
	if !m.cfg.Up.Loopback { // the nodes of demos and tests leave their host's logind alone
		bus = cmp.Or(bus, power.SystemBus)
	}
	return power.New(power.Config{Bus: bus, Changed: m.announceSleep, Log: m.log.With("part", "power")})
}

func (m *member) announceSleep(status power.Status) {
	m.announcePower(func(state *powerState) { state.sleep = status })
}

func (m *member) announceReboot() (withdraw func()) {
	m.announcePower(func(state *powerState) { state.reboots++ })
	return func() {
		m.announcePower(func(state *powerState) { state.reboots-- })
	}
}

func (s *powerState) gossipBits() gossip.Power {
	var bits gossip.Power
	if s.sleep.Suspending {
		bits |= gossip.Suspending
	}
	if s.sleep.Standby {
		bits |= gossip.Standby
	}
	if bits != 0 && s.sleep.Server {
		bits |= gossip.Server
	}
	if s.reboots > 0 {
		bits |= gossip.Rebooting
	}
	return bits
}

// announcePower changes the power state and tells the controllers, within two seconds.
func (m *member) announcePower(change func(*powerState)) {
	m.powerState.mu.Lock()
	defer m.powerState.mu.Unlock()
	change(&m.powerState)
	bits := m.powerState.gossipBits()

	m.gossip.pool.SetPower(bits)
	m.powerChanged.Raise()

	// In a large mesh, gossip reaches only a few peers, so the controllers are told directly.
	req := &warrenv1.AnnounceRequest{Metadata: [][]byte{m.gossip.pool.Metadata()}}
	isAwake := bits == 0
	if m.isLargeMesh() && !m.announceToControllers(context.Background(), time.Second, req) && isAwake {
		m.links.Reconnect() // the machine has woken, and its connections did not survive
	}
}
