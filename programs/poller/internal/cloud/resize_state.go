package cloud

import (
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/programs/poller/kind"
)

// resizeState is the progress of a resize that stops its machine. Controllers store whether it is
// finished, so that the next poller learns of a resize whose poller has died.
//
//	finished ── before the shutdown ──> under way ── the machine runs again ──> finished
//	                                       │
//	                            a failure, or a new poller
//	                                       v
//	                                  interrupted ── the machine starts, does not stop in time,
//	                                                 or somebody switches its power ──> finished
type resizeState int

const (
	resizeFinished resizeState = iota
	resizeUnderWay
	resizeInterrupted
)

func (e *entry) setResize(state resizeState) {
	e.resize = state
	e.resizeSince = time.Now()
	e.ignoreRecall = true
}

// recordResize sets the state of an instance's resize, and marks the instance to be reported at
// once.
func (a *Account) recordResize(key string, state resizeState) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if e := a.entries[key]; e != nil {
		e.setResize(state)
		a.devices.MarkChanged(key, kind.Urgent)
	}
}

// clearInterrupted ends the alert of an interrupted resize after a power command has succeeded.
func (a *Account) clearInterrupted(key string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if e := a.entries[key]; e != nil && e.resize == resizeInterrupted {
		e.setResize(resizeFinished)
		a.devices.MarkChanged(key, kind.Urgent)
	}
}

// hasStarted reports whether a change of state shows that the machine has started after a stop.
func hasStarted(before, after string) bool {
	return after == Running && (before == Stopped || before == Starting)
}

// endsInterruptedResize reports whether the machine's new state ends an interrupted resize. A
// machine that has never stopped may still be shutting down, until stepTimeout has passed.
func (e *entry) endsInterruptedResize(state string) bool {
	if e.resize != resizeInterrupted {
		return false
	}
	neverStopped := state == Running && time.Since(e.resizeSince) > stepTimeout
	return hasStarted(e.inventory.GetVm().GetState(), state) || neverStopped
}

// inheritsResize reports whether the recalled record shows that an earlier poller has left a resize
// unfinished.
func (e *entry) inheritsResize(recalled *fleetv1.VirtualMachine) bool {
	return !e.ignoreRecall && recalled.GetResizeUnfinished() && !hasStarted(recalled.GetState(), e.inventory.GetVm().GetState())
}
