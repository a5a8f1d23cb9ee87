package store

import (
	"context"
	"errors"

	"github.com/prometheus/prometheus/model/labels"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
	"warren/fleet/series"
)

// silenceState records the last successful call of writeSilentSensors.
type silenceState struct {
	devices *fleet.Agentless
	// minute is the time of the call, in minutes since the Unix epoch.
	minute int64
	newest map[string]int64 // maps a silent sensor's ID to the time of its newest sample
}

func isSilentSensor(m *fleetv1.Machine) bool {
	return m.GetPresence() == fleetv1.Presence_PRESENCE_OFFLINE && classOf(m) == series.SensorClass
}

// writeSilentSensors writes warren_sensor_silent for a sensor when it falls silent, and then once a
// minute. Only silent sensors have this series, so a rule on it need not read the other sensors.
func (s *Store) writeSilentSensors(v *view) {
	now := s.now()

	// due maps a sensor's ID to true if it needs a sample, and to false if its series has to end.
	due := map[string]bool{}
	if now/minute != s.silence.minute {
		for id := range s.silence.newest {
			due[id] = true
		}
	}
	for oldRow, newRow := range v.Agentless.Changes(s.silence.devices) {
		if isSilentSensor(newRow) && !isSilentSensor(oldRow) {
			due[newRow.GetId()] = true
		} else if isSilentSensor(oldRow) && !isSilentSensor(newRow) {
			due[oldRow.GetId()] = false
		}
	}

	err := s.withTransaction(context.Background(), derivedReserve, func(tx *transaction) error {
		for id, isSilent := range due {
			value := staleMarker()
			if isSilent {
				value = 1
			}
			if _, err := tx.Append(0, labels.FromStrings(nameLabel, series.Silent, nodeLabel, id), keepInOrder(s.silence.newest[id], now, now), value); err != nil {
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

	s.silence.devices = v.Agentless
	s.silence.minute = now / minute
	for id, isSilent := range due {
		s.silence.newest[id] = keepInOrder(s.silence.newest[id], now, now)
		if !isSilent {
			delete(s.silence.newest, id)
		}
	}
}
