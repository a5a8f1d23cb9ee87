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

// isDevice reports whether the owner of a series is a device without an agent.
func isDevice(owner string) bool { return fleet.SourceOf(owner) != "" }

// isPolled reports whether a metric of a device without an agent comes from the device's polls. Its
// other metrics are written by controllers, or have a colon in their name as recording rules do.
func isPolled(name string) bool {
	return name != "ALERTS" && name != series.Unpolled && name != series.Silent && !strings.Contains(name, ":")
}

func staleMarker() float64 { return math.Float64frombits(value.StaleNaN) }

// deviceIndex holds the facts about a fleet.Agentless that the store looks up often. It is
// immutable.
type deviceIndex struct {
	builtFrom *fleetv1.AgentlessDevices
	// ids, labels and unpolled cover the roster's one row for each source. They leave out the
	// devices inside device sets. labels is keyed by ID.
	ids      []string
	labels   map[string]labels.Labels
	unpolled []string
	// setSources are the sources that have a device set. devicesInSets counts the devices of all
	// sets.
	setSources    []*fleetv1.Machine
	devicesInSets int
}

// updatedFor returns the index of agentless. It reuses d's lists if the sources have not changed.
func (d deviceIndex) updatedFor(agentless *fleet.Agentless) deviceIndex {
	if agentless.SourceList() != d.builtFrom {
		d = deviceIndex{builtFrom: agentless.SourceList(), labels: make(map[string]labels.Labels, len(d.labels))}
		b := labels.NewScratchBuilder(6)
		for _, m := range d.builtFrom.GetDevices() {
			d.ids = append(d.ids, m.GetId())
			d.labels[m.GetId()] = rosterLabels(&b, m, "")
			if m.GetPresence() == fleetv1.Presence_PRESENCE_UNSPECIFIED && m.GetPolled().GetUnpolled() {
				d.unpolled = append(d.unpolled, m.GetId())
			}
			if m.GetPolled().GetIsSource() {
				d.setSources = append(d.setSources, m)
			}
		}
	}

	d.devicesInSets = 0
	for _, m := range d.setSources {
		d.devicesInSets += agentless.Count(fleet.SourceOf(m.GetId()))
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

// hidesMetric reports whether a metric is hidden from readers for this owner. A source with a
// device set shows warren_source_up, and other devices show warren_agentless_up. The latter is
// stored for such a source too, as the record of when it was polled, but is hidden.
func (v *view) hidesMetric(owner, name string) bool {
	return isPollStateMetric(name) && v.Machine(owner).GetPolled().GetIsSource() != (name == series.SourceUp)
}

// reportInterval returns the time between two reports of a device, in milliseconds.
func (v *view) reportInterval(id string) int64 {
	if pollInterval := int64(v.Machine(id).GetPolled().GetEveryMs()); pollInterval > 0 && !v.Agentless.InDeviceSet(id) {
		return min(pollInterval, int64(report.RepeatInterval/time.Millisecond))
	}
	return minute
}

// endedSeries is a series with a staleness marker added at staleAt, or just after its last sample
// if that is later. The marker is not stored, since it would interrupt a backlog that arrives
// later.
type endedSeries struct {
	storage.Series
	staleAt int64
}

func (s endedSeries) Iterator(chunkenc.Iterator) chunkenc.Iterator {
	var points []promql.FPoint
	it := s.Series.Iterator(nil)
	for it.Next() == chunkenc.ValFloat {
		t, v := it.At()
		points = append(points, promql.FPoint{T: t, F: v})
		s.staleAt = max(s.staleAt, t+1)
	}
	if it.Err() != nil {
		return it
	}

	return promql.NewStorageSeries(promql.Series{Floats: append(points, promql.FPoint{T: s.staleAt, F: staleMarker()})}).Iterator(nil)
}
