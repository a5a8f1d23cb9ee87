package store

import (
	"math"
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

// isDevice tells whether an owner is a device without an agent.
func isDevice(owner string) bool { return fleet.SourceOf(owner) != "" }

// isPolled tells whether a metric of such a device is taken to come from its polls. Its other
// metrics are those of controllers, and those that are named as recording rules are.
func isPolled(name string) bool {
	return name != "ALERTS" && name != series.Unpolled && !strings.Contains(name, ":")
}

func staleMarker() float64 { return math.Float64frombits(value.StaleNaN) }

// devices is a fleet.Agentless as the store uses it. It is immutable.
type devices struct {
	of       *fleet.Agentless
	ids      []string
	labels   map[string]labels.Labels
	unpolled []string
	// unknown is since when this store has seen each device in an unknown state.
	unknown map[string]int64
}

// next is d itself until the devices change.
func (d *devices) next(a *fleet.Agentless, now int64) *devices {
	if a == d.of {
		return d
	}
	out := &devices{of: a, labels: make(map[string]labels.Labels, len(d.labels)), unknown: map[string]int64{}}
	b := labels.NewBuilder(labels.EmptyLabels())
	for _, m := range a.Wire().GetDevices() {
		id := m.GetId()
		out.ids, out.labels[id] = append(out.ids, id), labelsOf(b, m)
		if m.GetPresence() != fleetv1.Presence_PRESENCE_UNSPECIFIED {
			continue
		}
		out.unknown[id] = now
		if since, ok := d.unknown[id]; ok {
			out.unknown[id] = min(since, now)
		}
		if m.GetPolled().GetUnpolled() {
			out.unpolled = append(out.unpolled, id)
		}
	}
	return out
}

// period is the time between two reports of a device.
func (v *view) period(id string) int64 {
	if every := int64(v.Machine(id).GetPolled().GetEveryMs()); every > 0 {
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
		points, s.at = append(points, promql.FPoint{T: t, F: v}), max(s.at, t+1)
	}
	if it.Err() != nil {
		return it
	}
	return promql.NewStorageSeries(promql.Series{Floats: append(points, promql.FPoint{T: s.at, F: staleMarker()})}).Iterator(nil)
}
