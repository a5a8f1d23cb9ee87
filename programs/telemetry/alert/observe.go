package alert

import (
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
)

// Alerts returns all alerts as they were last published; they must not be changed. Until the
// rules have been evaluated, known is false.
func (e *Engine) Alerts() (alerts []*fleetv1.Alert, known bool) {
	current := e.published.Load()
	return current.alerts, !current.evaluatedAt.IsZero()
}

// Maintenance returns a test for whether a window is in force for a machine at a time.
func (e *Engine) Maintenance(now time.Time) func(*fleetv1.Machine) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	m := e.mesh
	return func(machine *fleetv1.Machine) bool { return m.maintenanceEnd(machine, now).After(now) }
}

// CutOff tells that this controller has lost everybody, so that an absence proves nothing.
func (e *Engine) CutOff() bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.state.CutOff != nil
}
