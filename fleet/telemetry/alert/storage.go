package alert

import (
	"time"

	"warren/fleet/telemetry/alert/rule"
)

const (
	storageFailingFor = 10 * time.Second
	// refillFor lets devices deliver what they kept, and a disk at its limit flap unheard.
	refillFor = time.Minute
)

// watchStorage raises and ends the alert that this controller stores no samples. No
// rule could: the reading that shows its full disk is not stored either.
func (s *state) watchStorage(m *mesh, working bool, now time.Time) {
	in, self := s.StorageFailing, m.Machine(m.GetSelf())
	switch {
	case in == nil && (working || self == nil):
	case in == nil:
		id := alertID(rule.StorageFailing, "controller", self.GetId())
		s.StorageFailing = &instance{
			period: s.begin(id, now), ID: id, Node: self.GetId(), Matched: now,
			Labels: map[string]string{"alertname": rule.StorageFailing, "severity": "critical", "node": self.GetId(), "device": self.GetName()},
			Annotations: map[string]string{
				"summary": "Controller " + self.GetName() + " cannot store readings, so it misses alerts: its disk is full or failing",
				"action":  "Free space on the disk of its state folder. Devices keep their readings meanwhile.",
			},
		}
	case !working:
		in.Matched = now
		if !in.firing() && now.Sub(later(in.Since, m.maintenanceEnd(self, now))) >= storageFailingFor {
			in.Fired, s.changed = now, true
		}
	case now.Sub(in.Matched) >= refillFor:
		s.end(m, in, now)
		s.StorageFailing = nil
	}
}
