package cloud

import (
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet/poller/kind"
)

// progress is how far a resize is that stops its machine. Controllers keep whether it is
// finished, so that the next poller knows of one whose poller has died.
//
//	finished ── before the shutdown ──> underWay ── the machine runs again ──> finished
//	                                       │
//	                            a failure, or a new poller
//	                                       v
//	                                  interrupted ── it starts, does not stop in time,
//	                                                 or somebody switches its power ──> finished
type progress int

const (
	finished progress = iota
	underWay
	interrupted
)

func (e *entry) setResize(p progress) {
	e.resize = p
	e.resizeSince = time.Now()
	e.informed = true
}

// noteResize sets the progress of an instance's resize.
func (a *Account) noteResize(key string, p progress) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if e := a.entries[key]; e != nil {
		e.setResize(p)
		a.devices.Changed(key, kind.Urgent)
	}
}

// clearInterrupted ends the alert of an interrupted resize after a power command has succeeded.
func (a *Account) clearInterrupted(key string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if e := a.entries[key]; e != nil && e.resize == interrupted {
		e.setResize(finished)
		a.devices.Changed(key, kind.Urgent)
	}
}

// hasStarted tells whether a change of state shows that a shutdown is over and undone.
func hasStarted(before, now string) bool {
	return now == Running && (before == Stopped || before == Starting)
}

// outlivesResize tells whether a state ends an interrupted resize. A machine that still runs
// may be shutting down, for as long as a step may take.
func (e *entry) outlivesResize(state string) bool {
	if e.resize != interrupted {
		return false
	}
	return hasStarted(e.inventory.GetVm().GetState(), state) || state == Running && time.Since(e.resizeSince) > patience
}

// inheritsResize tells whether an earlier poller has left a resize unfinished.
func (e *entry) inheritsResize(known *fleetv1.VirtualMachine) bool {
	return !e.informed && known.GetResizeUnfinished() && !hasStarted(known.GetState(), e.inventory.GetVm().GetState())
}
