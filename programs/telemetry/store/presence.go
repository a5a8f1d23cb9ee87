package store

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/storage"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet/series"
)

// presenceSample is a sample of a machine's warren_up or of a device's warren_agentless_unpolled.
type presenceSample struct {
	at    int64
	value float64
}

// presenceState records the last successful call of writePresence.
type presenceState struct {
	view *view
	// minute is the time of the call, in minutes since the Unix epoch.
	minute int64
	// newest maps the ID of a machine or device to its newest sample.
	newest map[string]presenceSample
}

// writePresence writes warren_up for machines, and warren_agentless_unpolled for devices that
// nobody polls. It writes a sample at each change, and otherwise once a minute. A series gets a
// staleness marker when its machine's presence becomes unknown, or its device is polled again.
func (s *Store) writePresence(v *view) {
	now := s.now()
	previous := s.presence

	// Collect the machines and devices that may need a sample.
	due := map[string]bool{}
	markDue := func(ids []string) {
		for _, id := range ids {
			due[id] = true
		}
	}
	markDue(v.devices.unpolled)
	if previous.view == nil || previous.minute != now/minute {
		markDue(v.machineIDs)
	}
	if previous.view != nil {
		markDue(previous.view.devices.unpolled)
		for oldRow, newRow := range v.Changes(previous.view.Roster) {
			due[cmp.Or(newRow, oldRow).GetId()] = true
		}
	}

	unpolled := make(map[string]bool, len(v.devices.unpolled))
	for _, id := range v.devices.unpolled {
		unpolled[id] = true
	}

	written := make(map[string]presenceSample, len(due))
	err := s.withTransaction(context.Background(), derivedReserve, func(tx *transaction) error {
		for id := range due {
			// The value stays a staleness marker, which is a NaN, unless one of the cases below
			// applies.
			name, value := series.Up, staleMarker()
			if isDevice(id) {
				name = series.Unpolled
			}
			switch presence := v.Machine(id).GetPresence(); {
			case unpolled[id], v.mayDeliver(id) && presence == fleetv1.Presence_PRESENCE_ONLINE:
				value = 1
			case v.mayDeliver(id) && presence == fleetv1.Presence_PRESENCE_OFFLINE:
				value = 0
			}

			// Skip a series that is already stale, or that already has this value in this minute.
			last, sampled := previous.newest[id]
			if math.IsNaN(value) && (!sampled || math.IsNaN(last.value)) || last.value == value && last.at/minute == now/minute {
				continue
			}
			written[id] = presenceSample{keepInOrder(last.at, now, now), value}
			if _, err := tx.Append(0, labels.FromStrings(nameLabel, name, nodeLabel, id), written[id].at, value); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		if !errors.Is(err, errDiskFull) {
			s.cfg.Log.Warn("presence was not stored", "err", err)
		}
		return
	}

	if previous.newest == nil {
		previous.newest = map[string]presenceSample{}
	}
	if previous.minute != now/minute {
		maps.DeleteFunc(previous.newest, func(_ string, p presenceSample) bool { return math.IsNaN(p.value) })
	}
	maps.Copy(previous.newest, written)
	s.presence = presenceState{v, now / minute, previous.newest}
}

// keepInOrder returns the time for a new sample that was taken at t. That is t, or just after last
// if t would be out of order. A last in the future means that the clock was set back, and is
// ignored.
func keepInOrder(last, t, now int64) int64 {
	if last > now+second {
		return t
	}
	return max(t, last+1)
}

// Appender returns an appender for the results of recording rules. It expects labels as queries
// return them, including the roster's labels.
func (s *Store) Appender(ctx context.Context) storage.Appender {
	return ruleAppender{s.beginTransaction(ctx, derivedReserve)}
}

// ruleAppender refuses built-in metrics, and removes the roster's labels before it stores a sample.
type ruleAppender struct{ *transaction }

func (r ruleAppender) Append(_ storage.SeriesRef, l labels.Labels, t int64, v float64) (storage.SeriesRef, error) {
	if name := l.Get(nameLabel); isReadingMetric(name) || slices.Contains([]string{series.Up, series.AgentlessUp, series.SourceUp, series.Unpolled, series.Silent}, name) {
		return 0, fmt.Errorf("%s is a built-in metric, which no rule may record", name)
	}
	return r.transaction.Append(0, r.store.view.Load().storedLabels(l, recordedOwner), t, v)
}
