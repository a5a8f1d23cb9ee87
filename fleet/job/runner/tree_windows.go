package runner

import (
	"context"
	"runtime"
	"time"
	"unsafe"

	"golang.org/x/sys/windows"

	"warren/internal/retry"
)

// setJobLimits sets flags and the process limit on the run's job object. It also keeps a crashed
// process from waiting in an error dialog. Processes may break away from the job object, since
// installers fail if they cannot.
func (p *process) setJobLimits(flags uint32) error {
	var l windows.JOBOBJECT_EXTENDED_LIMIT_INFORMATION
	defer pinPointer(&l).Unpin()

	l.BasicLimitInformation.LimitFlags = flags | windows.JOB_OBJECT_LIMIT_ACTIVE_PROCESS | windows.JOB_OBJECT_LIMIT_DIE_ON_UNHANDLED_EXCEPTION |
		windows.JOB_OBJECT_LIMIT_BREAKAWAY_OK
	l.BasicLimitInformation.ActiveProcessLimit = maxTasks
	_, err := windows.SetInformationJobObject(p.handles[treeHandle], windows.JobObjectExtendedLimitInformation, uintptr(unsafe.Pointer(&l)), uint32(unsafe.Sizeof(l)))
	return err
}

// pinPointer keeps p in place for a call that takes its address as a number.
func pinPointer(p any) *runtime.Pinner {
	pinner := &runtime.Pinner{}
	pinner.Pin(p)
	return pinner
}

// terminateTree kills a run's processes. Windows has no general way to ask them to end, so only an
// action gets a grace period. It returns false if ctx ends first.
func (p *process) terminateTree(ctx context.Context, withinGrace func(waited time.Duration) bool, isAction bool) bool {
	_ = windows.SetEvent(p.handles[stopHandle]) // after an error, the action is killed after its grace period
	for began := time.Now(); isAction && !p.hasEnded() && withinGrace(time.Since(began)); {
		if !retry.Pause(ctx, pollEvery) {
			return false
		}
	}

	p.killTree()
	return true
}

// killTree ends all of a run's processes at once, and gives them time to close their files.
func (p *process) killTree() {
	_ = windows.TerminateJobObject(p.handles[treeHandle], killedExitCode) // closing its last handle would do so too
	_, _ = windows.WaitForSingleObject(p.handles[programHandle], uint32(grace.Milliseconds()))
	for began := time.Now(); p.countProcesses() > 0 && time.Since(began) < grace; {
		<-time.After(pollEvery)
	}
}

// countProcesses returns the number of the run's processes.
func (p *process) countProcesses() int {
	var a struct { // JOBOBJECT_BASIC_ACCOUNTING_INFORMATION
		_               [4]int64
		_, _, active, _ uint32
	}
	defer pinPointer(&a).Unpin()

	_ = windows.QueryInformationJobObject(p.handles[treeHandle], windows.JobObjectBasicAccountingInformation, uintptr(unsafe.Pointer(&a)), uint32(unsafe.Sizeof(a)), nil)
	return int(a.active)
}
