package account

import (
	"os"
	"runtime"
	"sync"
	"time"
	"unsafe"

	"golang.org/x/sys/windows"
)

// Job is a Windows job object, the counterpart of a Unix process group. Unless Release was called,
// its processes end when it is closed, which includes the node's death. A program can leave the job
// with CREATE_BREAKAWAY_FROM_JOB, as a daemon does with setsid. A Job is safe for concurrent use.
type Job struct {
	mu     sync.Mutex
	handle windows.Handle // 0 once closed
}

// NewJob makes an empty job. Close it.
func NewJob() (*Job, error) {
	handle, err := windows.CreateJobObject(nil, nil)
	if err != nil {
		return nil, os.NewSyscallError("CreateJobObject", err)
	}

	j := &Job{handle: handle}
	if err := j.setLimitFlags(windows.JOB_OBJECT_LIMIT_KILL_ON_JOB_CLOSE); err != nil {
		_ = j.Close()
		return nil, err
	}
	return j, nil
}

func (j *Job) withHandle(f func(windows.Handle) error) error {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.handle == 0 {
		return os.ErrClosed
	}
	return f(j.handle)
}

func (j *Job) setLimitFlags(flags uint32) error {
	limits := new(windows.JOBOBJECT_EXTENDED_LIMIT_INFORMATION)
	defer pinPointer(limits).Unpin()
	limits.BasicLimitInformation.LimitFlags = flags | windows.JOB_OBJECT_LIMIT_BREAKAWAY_OK

	return j.withHandle(func(h windows.Handle) error {
		_, err := windows.SetInformationJobObject(h, windows.JobObjectExtendedLimitInformation, uintptr(unsafe.Pointer(limits)), uint32(unsafe.Sizeof(*limits)))
		return os.NewSyscallError("SetInformationJobObject", err)
	})
}

// Release lets the processes outlive Close.
func (j *Job) Release() error { return j.setLimitFlags(0) }

// Terminate ends all processes at once, with an exit code.
func (j *Job) Terminate(code uint32) error {
	return j.withHandle(func(h windows.Handle) error { return windows.TerminateJobObject(h, code) })
}

// Usage returns the number of running processes, and the CPU time of all the job's processes.
func (j *Job) Usage() (processes int, cpuTime time.Duration) {
	var accounting struct { // JOBOBJECT_BASIC_ACCOUNTING_INFORMATION
		user, kernel, _, _ int64 // in 100 ns
		_, _, active, _    uint32
	}
	defer pinPointer(&accounting).Unpin()

	_ = j.withHandle(func(h windows.Handle) error {
		return windows.QueryInformationJobObject(h, windows.JobObjectBasicAccountingInformation, uintptr(unsafe.Pointer(&accounting)), uint32(unsafe.Sizeof(accounting)), nil)
	})
	return int(accounting.active), time.Duration(accounting.user+accounting.kernel) * 100
}

// Close closes the job. It may be called more than once.
func (j *Job) Close() error {
	return j.withHandle(func(h windows.Handle) error {
		j.handle = 0
		return windows.CloseHandle(h)
	})
}

// pinPointer keeps p in place for calls that take its address as a number.
func pinPointer(p any) *runtime.Pinner {
	pinner := &runtime.Pinner{}
	pinner.Pin(p)
	return pinner
}
