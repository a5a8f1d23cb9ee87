package runner

import (
	"context"
	"runtime"
	"time"
	"unsafe"

	"golang.org/x/sys/windows"

	"warren/internal/retry"
)

// limit also keeps a crash from waiting for somebody to close its dialog. A process
// that asks to leave the job object may, since installers fail if they cannot.
func (p *process) limit(flags uint32) error {
	var l windows.JOBOBJECT_EXTENDED_LIMIT_INFORMATION
	defer pin(&l).Unpin()
	l.BasicLimitInformation.LimitFlags = flags | windows.JOB_OBJECT_LIMIT_ACTIVE_PROCESS | windows.JOB_OBJECT_LIMIT_DIE_ON_UNHANDLED_EXCEPTION |
		windows.JOB_OBJECT_LIMIT_BREAKAWAY_OK
	l.BasicLimitInformation.ActiveProcessLimit = maxTasks
	_, err := windows.SetInformationJobObject(p.handles[treeHandle], windows.JobObjectExtendedLimitInformation, uintptr(unsafe.Pointer(&l)), uint32(unsafe.Sizeof(l)))
	return err
}

// pin keeps p in place for a call that takes its address as a number.
func pin(p any) *runtime.Pinner {
	pinner := &runtime.Pinner{}
	pinner.Pin(p)
	return pinner
}

// end kills a run's processes. Windows has no way to ask them first, so only an action
// is given time, with gently. It is false if ctx has ended first.
func (p *process) end(ctx context.Context, patient func(waited time.Duration) bool, gently bool) bool {
	_ = windows.SetEvent(p.handles[stopHandle]) // else it is killed in the end
	for began := time.Now(); gently && !p.hasEnded() && patient(time.Since(began)); {
		if !retry.Pause(ctx, pollEvery) {
			return false
		}
	}
	p.kill()
	return true
}

// kill ends all of a run's processes at once, and gives them time to close their files.
func (p *process) kill() {
	_ = windows.TerminateJobObject(p.handles[treeHandle], killed) // its last handle does so too
	_, _ = windows.WaitForSingleObject(p.handles[programHandle], uint32(grace.Milliseconds()))
	for began := time.Now(); p.count() > 0 && time.Since(began) < grace; {
		<-time.After(pollEvery)
	}
}

// count is how many processes the run has.
func (p *process) count() int {
	var a struct { // JOBOBJECT_BASIC_ACCOUNTING_INFORMATION
		_               [4]int64
		_, _, active, _ uint32
	}
	defer pin(&a).Unpin()
	_ = windows.QueryInformationJobObject(p.handles[treeHandle], windows.JobObjectBasicAccountingInformation, uintptr(unsafe.Pointer(&a)), uint32(unsafe.Sizeof(a)), nil)
	return int(a.active)
}
