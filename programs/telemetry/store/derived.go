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

// presence is a machine's newest sample of warren_up, or a device's of warren_agentless_unpolled.
type presence struct {
	at int64
	up float64
}

// presences is how far both have been written.
type presences struct {
	of     *view
	minute int64
	last   map[string]presence
}

// writePresence samples both where they have changed, and once in each minute. The series of a
// machine that is no longer known to be up or down ends.
func (s *Store) writePresence(v *view) {
	now := s.now()
	held := s.presence
	due := map[string]bool{}
	add := func(ids []string) {
		for _, id := range ids {
			due[id] = true
		}
	}
	add(v.devices.unpolled)
	if held.of == nil || held.minute != now/minute {
		add(v.ids)
	}
	if held.of != nil {
		add(held.of.devices.unpolled)
		for was, is := range v.Changes(held.of.Roster) {
			due[cmp.Or(is, was).GetId()] = true
		}
	}
	unpolled := make(map[string]bool, len(v.devices.unpolled))
	for _, id := range v.devices.unpolled {
		unpolled[id] = true
	}
	written := make(map[string]presence, len(due))
	err := s.update(context.Background(), derivedReserve, func(tx *transaction) error {
		for id := range due {
			name, up := series.Up, staleMarker()
			if isDevice(id) {
				name = series.Unpolled
			}
			switch p := v.Machine(id).GetPresence(); {
			case unpolled[id], v.has(id) && p == fleetv1.Presence_PRESENCE_ONLINE:
				up = 1
			case v.has(id) && p == fleetv1.Presence_PRESENCE_OFFLINE:
				up = 0
			}
			last, sampled := held.last[id]
			if math.IsNaN(up) && (!sampled || math.IsNaN(last.up)) || last.up == up && last.at/minute == now/minute {
				continue
			}
			written[id] = presence{after(last.at, now, now), up}
			if _, err := tx.Append(0, labels.FromStrings(nameLabel, name, nodeLabel, id), written[id].at, up); err != nil {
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
	if held.last == nil {
		held.last = map[string]presence{}
	}
	if held.minute != now/minute {
		maps.DeleteFunc(held.last, func(_ string, p presence) bool { return math.IsNaN(p.up) })
	}
	maps.Copy(held.last, written)
	s.presence = presences{v, now / minute, held.last}
}

// after is t, moved just past last if that keeps a series in order. A last in the
// future means that the clock was set back, and does not count.
func after(last, t, now int64) int64 {
	if last > now+second {
		return t
	}
	return max(t, last+1)
}

// Appender takes the results of recording rules, labelled as queries give them.
func (s *Store) Appender(ctx context.Context) storage.Appender {
	return recorder{s.begin(ctx, derivedReserve)}
}

type recorder struct{ *transaction }

func (r recorder) Append(_ storage.SeriesRef, l labels.Labels, t int64, v float64) (storage.SeriesRef, error) {
	if name := l.Get(nameLabel); inReading(name) || slices.Contains([]string{series.Up, series.AgentlessUp, series.SourceUp, series.Unpolled, series.Silent}, name) {
		return 0, fmt.Errorf("%s is a built-in metric, which no rule may record", name)
	}
	return r.transaction.Append(0, r.store.view.Load().stored(l, recordedOwner), t, v)
}
