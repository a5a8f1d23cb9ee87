package runner

import (
	"fmt"
	"os"
	"sync"
	"sync/atomic"
	"time"
	"unsafe"

	"golang.org/x/sys/windows"

	jobv1 "warren/api/warren/job/v1"
)

// Indexes of an attempt's handles, in process.handles and in its ledger record. The first two are
// the read ends of stdout and stderr.
const (
	programHandle = iota + 2
	treeHandle    // the job object
	stopHandle    // the event that asks an action to end
	spoolHandle
	handleCount
)

// process is the program of one attempt. It runs in a job object, which kills it when the object's
// last handle is closed.
//
// A keeper process holds a copy of each handle, so that a restarted node can adopt the run. The
// keeper is find.exe, which waits for the end of its input. Before allowStart, that input ends when
// the node exits; afterwards it never ends. The keeper runs as the node's user, so the job's user
// cannot touch the handles.
type process struct {
	record  *jobv1.LedgerProcess
	handles [spoolHandle]windows.Handle
	output  *memory
	// keeper is 0 for a run that ends with the node. gate is the write end of the keeper's input.
	keeper, gate windows.Handle

	// stopReading closes stopping and sets readDeadline.
	stopping     chan struct{}
	readDeadline atomic.Pointer[time.Time]
	ended        sync.Once
}

const (
	maxPipe = 1 << 20
	// Anonymous pipes have no deadlines, so they are polled at least this often.
	pollEvery = 50 * time.Millisecond
	// killedExitCode is the exit code of a run's killed processes, as after SIGKILL.
	killedExitCode = 137
)

// startProcess creates the program suspended; see allowStart. input may be nil.
func startProcess(user User, argv, environment []string, input *os.File, output *memory, mark string, outlives bool) (_ *process, err error) {
	p := &process{record: &jobv1.LedgerProcess{Mark: mark}, output: output, stopping: make(chan struct{})}
	defer func() {
		if err != nil {
			p.close()
		}
	}()

	files := []*os.File{input, nil, nil}
	if input == nil {
		if files[0], err = os.Open(os.DevNull); err != nil {
			return nil, err
		}
		defer files[0].Close()
	}
	for _, stream := range []int{stdout, stderr} {
		var childEnd windows.Handle
		if err := windows.CreatePipe(&p.handles[stream], &childEnd, nil, maxPipe); err != nil {
			return nil, fmt.Errorf("make a pipe: %w", err)
		}
		files[1+stream] = os.NewFile(uintptr(childEnd), "pipe")
		defer files[1+stream].Close()
	}

	if p.handles[stopHandle], err = newStopEvent(mark); err != nil {
		return nil, err
	}
	if p.handles[treeHandle], err = windows.CreateJobObject(nil, nil); err == nil {
		err = p.setJobLimits(windows.JOB_OBJECT_LIMIT_KILL_ON_JOB_CLOSE)
	}
	if err != nil {
		return nil, fmt.Errorf("make a job object: %w", err)
	}

	program, err := user.Start(argv[0], argv, environment, files)
	if err != nil {
		return nil, err
	}
	defer program.Release() //nolint:errcheck // closes a handle

	if p.handles[programHandle], err = handleOf(program); err == nil {
		err = windows.AssignProcessToJobObject(p.handles[treeHandle], p.handles[programHandle])
	}
	if err != nil {
		_ = program.Kill()
		return nil, fmt.Errorf("put the program into a job object: %w", err)
	}

	if outlives {
		if err := p.startKeeper(); err != nil {
			return nil, fmt.Errorf("start the process that keeps the run through a restart of warren: %w", err)
		}
	}
	return p, nil
}

func copyHandle(h, from, to windows.Handle) (copied windows.Handle, err error) {
	err = windows.DuplicateHandle(from, h, to, &copied, 0, false, windows.DUPLICATE_SAME_ACCESS)
	return copied, err
}

// handleOf opens a handle with rights that p's own handle may lack. The pid cannot be reused while
// p's own handle is open.
func handleOf(p *os.Process) (windows.Handle, error) {
	const rights = windows.PROCESS_SET_QUOTA | windows.PROCESS_TERMINATE | windows.PROCESS_QUERY_INFORMATION | windows.PROCESS_DUP_HANDLE | windows.SYNCHRONIZE
	return windows.OpenProcess(rights, false, uint32(p.Pid))
}

// allowStart lets the program start, and only then lets the keeper outlive this node, so
// that no program stays suspended.
func (p *process) allowStart() {
	if resumeProcess(p.handles[programHandle]) != nil {
		p.killTree()
	}
	if p.keeper != 0 {
		_, _ = copyHandle(p.gate, windows.CurrentProcess(), p.keeper) // after an error, the run ends with this node
	}
}

// resumeProcess starts a process that was created suspended. It has to search for the thread, since
// package os keeps no handle of it.
func resumeProcess(process windows.Handle) error {
	pid, err := windows.GetProcessId(process)
	if err != nil {
		return err
	}
	all, err := windows.CreateToolhelp32Snapshot(windows.TH32CS_SNAPTHREAD, 0)
	if err != nil {
		return err
	}
	defer windows.Close(all)

	result := os.ErrProcessDone
	t := windows.ThreadEntry32{Size: uint32(unsafe.Sizeof(windows.ThreadEntry32{}))}
	for err = windows.Thread32First(all, &t); err == nil; err = windows.Thread32Next(all, &t) {
		if t.OwnerProcessID != pid {
			continue
		}
		if thread, err := windows.OpenThread(windows.THREAD_SUSPEND_RESUME, false, t.ThreadID); err == nil { // a virus scanner may have added a thread
			if _, err := windows.ResumeThread(thread); err == nil {
				result = nil
			}
			_ = windows.Close(thread)
		}
	}
	return result
}

// wait returns when the program has ended, or after stopReading.
func (p *process) wait() {
	for p.readDeadline.Load() == nil {
		if event, _ := windows.WaitForSingleObject(p.handles[programHandle], uint32(pollEvery.Milliseconds())); event != uint32(windows.WAIT_TIMEOUT) {
			break
		}
	}
	p.hasEnded()
}

// hasEnded reports whether the program has exited. The first time that it has, hasEnded writes the
// exit status to the output, and lets the processes left behind outlive the job object.
func (p *process) hasEnded() bool {
	if event, _ := windows.WaitForSingleObject(p.handles[programHandle], 0); event == uint32(windows.WAIT_TIMEOUT) {
		return false
	}

	p.ended.Do(func() {
		var code uint32
		if windows.GetExitCodeProcess(p.handles[programHandle], &code) != nil {
			return
		}

		stopped := ""
		// Windows ends programs with these codes when their user signs out or the system shuts
		// down. The number is DBG_TERMINATE_PROCESS.
		if s := windows.NTStatus(code); s == windows.STATUS_CONTROL_C_EXIT || s == 0x40010004 || s == windows.STATUS_DLL_INIT_FAILED_LOGOFF {
			stopped = "stopped"
		}
		_, _ = p.output.WriteAt(fmt.Appendf(nil, "%d %s\n", int32(code), stopped), 0)
		_ = p.setJobLimits(0)
	})
	return true
}

// release closes the run's handles. If the attempt is over, it also ends the keeper and removes the
// script's files. p may be nil.
func (p *process) release(over bool) {
	if p == nil {
		return
	}

	if over && p.keeper != 0 {
		_ = windows.TerminateProcess(p.keeper, 0)
	}
	p.close()
	if over {
		removeFiles(p.record.GetMark())
	}
}

func (p *process) close() {
	for _, h := range append(p.handles[:], p.keeper, p.gate) {
		if h != 0 {
			_ = windows.Close(h)
		}
	}
}
