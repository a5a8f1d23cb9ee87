package jobs

import (
	"strings"

	jobv1 "warren/api/warren/job/v1"
	"warren/consensus/trust"
	"warren/fleet/job"
	"warren/fleet/source"
	"warren/mesh/identity"
)

// passwordsOf finds the settings that any of the sensors marks as a password. The pollers that
// may read those come from the signed sources.
func passwordsOf(w *jobv1.Work, sensors []job.Agentless, log *trust.Log) job.Passwords {
	var p job.Passwords
	if w.GetAction().GetName() != job.SensorSet {
		return p
	}
	keys := map[string]bool{}
	pollers := map[identity.NodeID]bool{}
	for _, sensor := range sensors {
		for _, setting := range sensor.Inventory.GetSensor().GetSettings() {
			if setting.GetReported() == source.SecretValue && !keys[setting.GetName()] {
				keys[setting.GetName()] = true
				p.Keys = append(p.Keys, strings.ToLower(setting.GetName()))
			}
		}
		for _, id := range sensor.Pollers {
			if pollers[id] {
				continue
			}
			pollers[id] = true
			if poller, ok := log.Device(id); ok {
				p.Pollers = append(p.Pollers, poller.Key)
			}
		}
	}
	return p
}
