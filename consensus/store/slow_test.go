package store

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// A controller has missed more than its link carries within one of Raft's
// deadlines.
func TestSlowLinkCatchesUp(t *testing.T) {
	for name, tt := range map[string]struct {
		policies, size int
		every          uint64 // commands a snapshot
		rate           int    // bits a second
	}{
		"by the log":        {policies: 30, size: 20 << 10, rate: 1_000_000},
		"one large command": {policies: 1, size: 800 << 10, rate: 500_000},
		"by a snapshot":     {policies: 12, size: 700 << 10, every: 2, rate: 250_000},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := threeWith(t, func(_ int, cfg *Config) { cfg.SnapshotEvery = tt.every })
				slow := c.stores[2]
				c.net.Cut(slow.cfg.Self, true)
				leader := c.leader(t, c.stores[:2]...)
				for n := range tt.policies {
					text := fmt.Sprintf("// %d %s\n{\"grants\": []}", n, strings.Repeat("x", tt.size))
					if _, err := leader.Propose(within(t, time.Minute), c.Command(c.Replace(leader.State().Log(), text), 0)); err != nil {
						t.Fatal(err)
					}
					time.Sleep(snapshotCheckInterval)
				}
				c.net.Slow(slow.cfg.Self, tt.rate/8)
				c.net.Cut(slow.cfg.Self, false)
				began := time.Now()
				for slow.State().Revision() < leader.State().Revision() {
					if time.Since(began) > 5*time.Minute {
						t.Fatalf("it is at %d of %d after %s", slow.State().Revision(), leader.State().Revision(), time.Since(began))
					}
					time.Sleep(time.Second)
				}
				t.Logf("caught up after %s", time.Since(began))
				for _, s := range c.stores {
					if err := s.stop(t); err != nil {
						t.Error(err)
					}
				}
				time.Sleep(time.Minute) // what is under way on the links ends
			})
		})
	}
}
