package store

import (
	"strings"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"warren/fleet"
	"warren/internal/testing/waittest"
)

func (c *controller) fill() {
	c.mesh.Helper()
	c.mesh.must(c.newFiller().fillFromPeers(c.mesh.Context(), c.view.Load(), c.now()))
}

func (c *controller) record(pairs ...string) {
	app := c.Appender(c.mesh.Context())
	_, err := app.Append(0, labels.FromStrings(pairs...), c.now(), 1)
	c.mesh.must(err)
	c.mesh.must(app.Commit())
}

func TestANewControllerIsFilledWithoutDoubles(t *testing.T) {
	m := newMesh(t)
	a, b := m.add(), m.add()
	history := minutes(1, 600)
	for _, c := range m.controllers {
		m.pass(300 * time.Millisecond) // each dates the readings differently
		c.deliver("01", history...)
		c.record(nameLabel, "mean", nodeLabel, "01", "device", "web")
		c.record(nameLabel, "total")
	}
	m.must(a.remoteWrite(20*time.Hour, "__name__", "io"))
	m.must(b.remoteWrite(0, "__name__", "io"))
	m.pass(time.Minute)
	m.pass(time.Minute)

	c := m.add()
	c.deliver("01", history[400:500]...) // the outbox no longer has the first 400
	c.fill()
	c.deliver("01", history[500:]...)
	for _, c := range m.controllers {
		c.fill()
		c.restart()
		c.want(loadCount, "600")
		c.want("sum(count_over_time(warren_up[1d]))", "3")
		c.want("count_over_time(mean[1d])", `{device="web", node="01", site="oslo"} => 1`)
		c.want("count_over_time(total[1d])", "1")
		c.want("count_over_time(io[1d])", "2")
	}
	m.fillBytes = 0
	c.fill()
	if m.fillBytes > 500 {
		t.Errorf("controllers that agree sent %d bytes of samples", m.fillBytes)
	}
}

func TestAReturningControllerGetsWhatArrivedLate(t *testing.T) {
	m := newMesh(t)
	a, b := m.add(), m.add()
	a.deliver("01", minutes(1, 600)...)
	b.fill()
	a.deliver("02", minutes(1, 600)...)
	b.restart()
	b.run()
	waittest.Until(t, "b has both machines", func() bool { return b.eval(fleet.Scope{All: true}, loadCount) == "1200" })
}

func TestNoFillFromAWrongClock(t *testing.T) {
	m := newMesh(t)
	a, b := m.add(), m.add()
	a.cfg.Now = func() time.Time { return m.clock.Add(-24 * time.Hour) }
	a.deliver("01", minutes(1, 5)...)
	if err := b.newFiller().fillFromPeers(t.Context(), b.view.Load(), b.now()); err == nil || !strings.Contains(err.Error(), "1440 minutes apart") {
		t.Errorf("fill gave %v", err)
	}
	b.want(loadCount, "")
}
