package store

import (
	"bytes"
	"errors"
	"strings"
	"testing"
	"time"

	"warren/fleet"
	"warren/internal/testing/telemetrytest"
	"warren/internal/testing/waittest"
)

func (c *controller) remoteWrite(age time.Duration, labels ...string) error {
	body := telemetrytest.EncodeWrite(telemetrytest.Sample{Labels: labels, At: c.mesh.clock.Add(-age), Value: 1})
	return c.Write(c.mesh.Context(), bytes.NewReader(body))
}

func TestRemoteWriteCannotSpeakForMachines(t *testing.T) {
	m := newMesh(t)
	c := m.add()
	m.must(c.remoteWrite(0, "__name__", "io", "device", "sda", "node", "01"))
	c.want(`{device="sda"}`, `{__name__="io", device="sda", exported_node="01"} => 1`)
	c.want(`io{node!=""}`, "")
	for what, err := range map[string]error{
		"a built-in name": c.remoteWrite(0, "__name__", "warren_up"),
		"a recorded name": c.remoteWrite(0, "__name__", "warren:logins:sum1h"),
		"two names":       c.remoteWrite(0, "__name__", "io", "__name__", "warren_up"),
		"no name":         c.remoteWrite(0, "job", "x"),
		"a 10 MB label":   c.remoteWrite(0, "__name__", "io", "job", strings.Repeat("x", 10e6)),
		"a 17 MB request": c.remoteWrite(0, "__name__", "io", "job", strings.Repeat("x", 17e6)),
		"tomorrow":        c.remoteWrite(-24*time.Hour, "__name__", "io"),
		"last year":       c.remoteWrite(365*24*time.Hour, "__name__", "io"),
		"text":            c.Write(t.Context(), strings.NewReader("io 1\n")),
	} {
		if !errors.Is(err, ErrRejected) {
			t.Errorf("%s gave %v", what, err)
		}
	}
	c.writtenSeries.Add(maxWrittenSeries - 1)
	m.must(c.remoteWrite(time.Minute, "__name__", "io", "device", "sda", "node", "01"))
	if err := c.remoteWrite(0, "__name__", "another"); !errors.Is(err, ErrRejected) {
		t.Errorf("one series too many gave %v", err)
	}
	c.want(`count({__name__!="", node=""})`, "1")
}

func TestRemoteWriteReachesAllControllers(t *testing.T) {
	m := newMesh(t)
	a, b := m.add(), m.add()
	a.run()
	m.must(a.remoteWrite(0, "__name__", "io"))
	waittest.Until(t, "b has the sample", func() bool { return b.eval(fleet.Scope{All: true}, "sum(io)") == "1" })
}
