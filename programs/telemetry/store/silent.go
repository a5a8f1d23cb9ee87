package store

import (
	"context"
	"errors"

	"github.com/prometheus/prometheus/model/labels"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
	"warren/fleet/series"
)

// silence is how far warren_sensor_silent has been written.
type silence struct {
	of     *fleet.Agentless
	minute int64
	last   map[string]int64 // the time of each silent sensor's newest sample
}

func silent(m *fleetv1.Machine) bool {
	return m.GetPresence() == fleetv1.Presence_PRESENCE_OFFLINE && classOf(m) == series.SensorClass
}

// writeSilent samples the sensors that have fallen silent, and once in each minute all that are.
// A rule on that series reads nothing of the others.
func (s *Store) writeSilent(v *view) {
	now := s.now()
	due := map[string]bool{}
	if now/minute != s.silence.minute {
		for id := range s.silence.last {
			due[id] = true
		}
	}
	for was, is := range v.Agentless.Changes(s.silence.of) {
		if silent(is) && !silent(was) {
			due[is.GetId()] = true
		} else if silent(was) && !silent(is) {
			due[was.GetId()] = false
		}
	}
	err := s.update(context.Background(), derivedReserve, func(tx *transaction) error {
		for id, isSilent := range due {
			v := staleMarker()
			if isSilent {
				v = 1
			}
			if _, err := tx.Append(0, labels.FromStrings(nameLabel, series.Silent, nodeLabel, id), after(s.silence.last[id], now, now), v); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		if !errors.Is(err, errDiskFull) {
			s.cfg.Log.Warn("silent sensors were not stored", "err", err)
		}
		return
	}
	s.silence.of = v.Agentless
	s.silence.minute = now / minute
	for id, isSilent := range due {
		s.silence.last[id] = after(s.silence.last[id], now, now)
		if !isSilent {
			delete(s.silence.last, id)
		}
	}
}
