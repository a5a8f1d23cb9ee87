package store

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"
)

const fiveYears = 5 * 365 * 24 * time.Hour

// jump sets the clock while the controller is down. Without that, the fake clock counts as running time.
func (c *controller) jump(by time.Duration) {
	c.mesh.must(c.Close())
	c.mesh.clock = c.mesh.clock.Add(by)
	c.open(c.cfg)
}

// work lets six hours pass, delivers one reading, and writes blocks.
func (c *controller) work(reading int) {
	c.mesh.pass(6 * time.Hour)
	c.deliver("01", minutes(reading, reading)...)
	c.mesh.must(c.db.Compact(c.mesh.Context()))
}

func TestAClockThatJumpsAheadDeletesNoHistory(t *testing.T) {
	for name, blocksAhead := range map[string]int{"in the head": 0, "in blocks": 2} {
		t.Run(name, func(t *testing.T) {
			m := newMesh(t)
			c := m.add()
			c.work(1)
			c.work(2)

			c.jump(fiveYears)
			c.deliver("01", minutes(3, 3)...)
			for i := range blocksAhead {
				c.work(4 + i)
			}
			c.jump(-fiveYears)
			c.want("sum(count_over_time(warren_load1[10y]))", "2")
			if c.db.Head().MaxTime() > c.now()+2*hour {
				t.Error("the head still lies in the future")
			}

			m.pass(40 * 24 * time.Hour)
			c.work(10)
			c.work(11)
			c.want("sum(count_over_time(warren_load1[10y]))", "2")
			blocks := c.db.BlockMetas()
			if len(blocks) == 0 || blocks[0].MaxTime < c.retentionHorizon() || blocks[len(blocks)-1].MinTime > c.now() {
				t.Errorf("compaction and retention do not go on: %+v", blocks)
			}
		})
	}
}

func TestAClockThatFallsBehindDeletesNoHistory(t *testing.T) {
	c := newMesh(t).add()
	c.work(1)
	c.work(2)
	c.mesh.must(os.Remove(filepath.Join(c.cfg.Dir, clockFile))) // as at the first start after an upgrade
	c.jump(-fiveYears)
	c.work(3)
	c.jump(fiveYears)
	c.want("sum(count_over_time(warren_load1[1d]))", "2")
}

func TestARunningStoreNoticesSamplesFromTheFuture(t *testing.T) {
	if testing.Short() {
		t.Skip("it waits for the store's next round")
	}
	m := newMesh(t)
	c := m.add()
	c.jump(fiveYears)
	c.deliver("01", minutes(1, 1)...)
	m.pass(-fiveYears)
	c.deliver("01", minutes(2, 2)...)

	if err := c.Run(t.Context()); !errors.Is(err, errClockSetBack) {
		t.Errorf("Run ends with %v", err)
	}
	c.restart()
	c.want("sum(warren_load1)", "2")
}
