package alert

import (
	"slices"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
)

// rebootGrace is how long a machine that a job reboots may be offline before it counts as down.
const rebootGrace = 10 * time.Minute

// isRebooting reports whether a machine has announced a reboot, and still has time to return.
func isRebooting(machine *fleetv1.Machine, now time.Time) bool {
	return machine.GetRebooting() && now.Sub(time.UnixMilli(machine.GetSince())).Abs() < rebootGrace
}

// anyRebooting reports whether one of the machines with these IDs is rebooting.
func (m *meshView) anyRebooting(now time.Time, ids ...string) bool {
	return slices.ContainsFunc(ids, func(id string) bool { return isRebooting(m.Machine(id), now) })
}
