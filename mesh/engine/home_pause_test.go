package engine

import (
	"testing"
	"time"
)

func TestHomeMonitorRestsOnlyWhileAllIsWell(t *testing.T) {
	t.Parallel()
	now := time.Now()
	for name, change := range map[string]func(*homeMonitor){
		"":                     func(*homeMonitor) {},
		"no home":              func(m *homeMonitor) { m.home, m.pending = 0, nil },
		"another is asked":     func(m *homeMonitor) { m.pending[2] = now },
		"asked a second ago":   func(m *homeMonitor) { m.lastEchoAt = now.Add(-homeTick) },
		"the home is silent":   func(m *homeMonitor) { m.homeSilent = true },
		"it has just moved":    func(m *homeMonitor) { m.movedAt = now },
		"a former home is out": func(m *homeMonitor) { m.e.relayHealth.abandoned[2] = abandonedRelay{} },
	} {
		m := &homeMonitor{e: &Engine{relayHealth: newRelayHealth()}, home: 1, pending: map[int]time.Time{1: now}, lastEchoAt: now}
		change(m)
		if got := m.nextCheckDelay(now); (got == echoInterval) != (name == "") {
			t.Errorf("%q: it pauses for %v", name, got)
		}
	}
}
