package alert

import (
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
)

// Alerts returns all alerts as they were last published. The caller must not change them. known is
// false until the rules have been evaluated.
func (e *Engine) Alerts() (alerts []*fleetv1.Alert, known bool) {
	current := e.published.Load()
	return current.alerts, !current.evaluatedAt.IsZero()
}

// Maintenance returns a function that reports whether a machine is in a maintenance window at now.
func (e *Engine) Maintenance(now time.Time) func(*fleetv1.Machine) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	m := e.mesh
	return func(machine *fleetv1.Machine) bool { return m.maintenanceEnd(machine, now).After(now) }
}

// CutOff reports whether this controller has lost contact with all other machines. A machine that
// seems offline may then well be up.
func (e *Engine) CutOff() bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.state.CutOff != nil
}
