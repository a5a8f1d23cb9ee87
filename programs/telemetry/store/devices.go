package store

import (
	"math"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/value"
	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/storage"
	"github.com/prometheus/prometheus/tsdb/chunkenc"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
	"warren/fleet/series"
	report "warren/fleet/source"
)

// isDevice reports whether an owner is a device without an agent.
func isDevice(owner string) bool { return fleet.SourceOf(owner) != "" }

// isPolled reports whether a metric of a device without an agent comes from its polls. The other
// metrics are written by controllers, or are named like recording rules.
func isPolled(name string) bool {
	return name != "ALERTS" && name != series.Unpolled && name != series.Silent && !strings.Contains(name, ":")
}

func staleMarker() float64 { return math.Float64frombits(value.StaleNaN) }

// devices is what the store looks up in a fleet.Agentless. It is immutable.
type devices struct {
	of *fleetv1.AgentlessDevices
	// ids and labels come from the row of each source. They leave out the device sets.
	ids      []string
	labels   map[string]labels.Labels
	unpolled []string
	// sources are the sources that have a device set, and inSets counts the devices of all sets.
	sources []*fleetv1.Machine
	inSets  int
}

func (d devices) next(a *fleet.Agentless) devices {
	if a.Wire() != d.of {
		d = devices{of: a.Wire(), labels: make(map[string]labels.Labels, len(d.labels))}
		b := labels.NewScratchBuilder(6)
		for _, m := range d.of.GetDevices() {
			d.ids = append(d.ids, m.GetId())
			d.labels[m.GetId()] = labelsOf(&b, m, "")
			if m.GetPresence() == fleetv1.Presence_PRESENCE_UNSPECIFIED && m.GetPolled().GetUnpolled() {
				d.unpolled = append(d.unpolled, m.GetId())
			}
			if m.GetPolled().GetIsSource() {
				d.sources = append(d.sources, m)
			}
		}
	}
	d.inSets = 0
	for _, m := range d.sources {
		d.inSets += a.Count(fleet.SourceOf(m.GetId()))
	}
	return d
}

func classOf(m *fleetv1.Machine) string { return m.GetPolled().GetRecord().GetClass() }

// deviceIDs lists all devices without an agent, and the sources that have a device set.
func (v *view) deviceIDs() []string {
	out := slices.Clone(v.devices.ids)
	for m := range v.Agentless.DevicesOfAllSets() {
		out = append(out, m.GetId())
	}
	return out
}

// hides reports whether a metric is not shown for an owner. A source has warren_source_up alone, but
// warren_agentless_up is stored for it too, as the record of when it was polled.
func (v *view) hides(owner, name string) bool {
	return followsState(name) && v.Machine(owner).GetPolled().GetIsSource() != (name == series.SourceUp)
}

// period is the time between two reports of a device.
func (v *view) period(id string) int64 {
	if every := int64(v.Machine(id).GetPolled().GetEveryMs()); every > 0 && !v.Agentless.InDeviceSet(id) {
		return min(every, int64(report.RepeatEvery/time.Millisecond))
	}
	return minute
}

// ended is a series that goes stale at a time, or else after its last sample. The marker is
// not stored, since it would cut into a backlog that arrives later.
type ended struct {
	storage.Series
	at int64
}

func (s ended) Iterator(chunkenc.Iterator) chunkenc.Iterator {
	var points []promql.FPoint
	it := s.Series.Iterator(nil)
	for it.Next() == chunkenc.ValFloat {
		t, v := it.At()
		points = append(points, promql.FPoint{T: t, F: v})
		s.at = max(s.at, t+1)
	}
	if it.Err() != nil {
		return it
	}
	return promql.NewStorageSeries(promql.Series{Floats: append(points, promql.FPoint{T: s.at, F: staleMarker()})}).Iterator(nil)
}
