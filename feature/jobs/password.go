package jobs

import (
	"strings"

	jobv1 "warren/api/warren/job/v1"
	"warren/consensus/trust"
	"warren/fleet/job"
	"warren/fleet/source"
	"warren/mesh/identity"
)

// sensorPasswords returns the names of the settings that any of the sensors marks as a password,
// and the keys of the pollers that may read those passwords. The pollers come from the signed
// sources. The result is empty unless the work changes settings of sensors.
func sensorPasswords(w *jobv1.Work, sensors []job.Agentless, log *trust.Log) job.Passwords {
	var p job.Passwords
	if w.GetAction().GetName() != job.SensorSet {
		return p
	}

	seenSettings := map[string]bool{}
	seenPollers := map[identity.NodeID]bool{}
	for _, sensor := range sensors {
		for _, setting := range sensor.Inventory.GetSensor().GetSettings() {
			if setting.GetReported() == source.SecretValue && !seenSettings[setting.GetName()] {
				seenSettings[setting.GetName()] = true
				p.Keys = append(p.Keys, strings.ToLower(setting.GetName()))
			}
		}

		for _, id := range sensor.Pollers {
			if seenPollers[id] {
				continue
			}
			seenPollers[id] = true
			if poller, ok := log.Device(id); ok {
				p.Pollers = append(p.Pollers, poller.Key)
			}
		}
	}
	return p
}
