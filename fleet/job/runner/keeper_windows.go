package runner

import (
	"os"
	"path/filepath"

	"golang.org/x/sys/windows"

	jobv1 "warren/api/warren/job/v1"
	"warren/fleet/internal/winsys"
)

// The keeper is an idle process that holds copies of a run's handles, so that the run survives a
// restart of the node. The restarted node copies the handles back.

// startSink starts a program that reads a pipe to its end, and does nothing else.
func startSink(pipe windows.Handle, start func(string, []string, []*os.File) (*os.Process, error)) (windows.Handle, error) {
	childEnd, err := copyHandle(pipe, windows.CurrentProcess(), windows.CurrentProcess())
	if err != nil {
		return 0, err
	}
	input := os.NewFile(uintptr(childEnd), "pipe")
	defer input.Close()

	null, err := os.OpenFile(os.DevNull, os.O_WRONLY, 0)
	if err != nil {
		return 0, err
	}
	defer null.Close()

	path := winsys.SystemFile("find.exe") // its search text must be quoted, which the space in it causes
	sink, err := start(path, []string{path, "warren job"}, []*os.File{input, null, null})
	if err != nil {
		return 0, err
	}
	defer sink.Release() //nolint:errcheck // closes a handle
	return handleOf(sink)
}

// startKeeper starts the keeper, copies the run's handles to it, and stores their values in
// p.record.
func (p *process) startKeeper() (err error) {
	var childEnd windows.Handle
	if err := windows.CreatePipe(&childEnd, &p.gate, nil, 0); err != nil {
		return err
	}
	defer windows.Close(childEnd)

	p.keeper, err = startSink(childEnd, func(path string, argv []string, files []*os.File) (*os.Process, error) {
		return os.StartProcess(path, argv, &os.ProcAttr{Dir: filepath.Dir(path), Files: files, Sys: &windows.SysProcAttr{CreationFlags: windows.CREATE_NO_WINDOW}})
	})
	if err != nil {
		return err
	}

	for _, h := range append(p.handles[:], p.output.section) {
		kept, err := copyHandle(h, windows.CurrentProcess(), p.keeper)
		if err != nil {
			return err
		}
		p.record.Files = append(p.record.Files, &jobv1.LedgerFile{Inode: uint64(kept)}) // on Windows, Inode holds the handle's value
	}

	pid, err := windows.GetProcessId(p.keeper)
	p.record.Pid = int64(pid)
	p.record.Since = creationTime(p.keeper)
	return err
}

func creationTime(process windows.Handle) uint64 {
	var at, other windows.Filetime
	_ = windows.GetProcessTimes(process, &at, &other, &other, &other) // an error leaves 0, which matches no process
	return uint64(at.HighDateTime)<<32 | uint64(at.LowDateTime)
}

// openKeeper opens the recorded keeper, unless its PID now belongs to another process.
func openKeeper(record *jobv1.LedgerProcess) (windows.Handle, error) {
	h, err := windows.OpenProcess(windows.PROCESS_DUP_HANDLE|windows.PROCESS_QUERY_LIMITED_INFORMATION|windows.PROCESS_TERMINATE, false, uint32(record.GetPid()))
	if err == nil && (record.GetSince() == 0 || creationTime(h) != record.GetSince()) {
		_ = windows.Close(h)
		return 0, os.ErrProcessDone
	}
	return h, err
}

// adoptProcess takes over a run that was started before the node restarted. It also returns the
// memory with the run's output.
func adoptProcess(record *jobv1.LedgerProcess) (_ *process, _ *memory, err error) {
	p := &process{record: record, stopping: make(chan struct{})}
	if len(record.GetFiles()) != handleCount {
		return nil, nil, os.ErrProcessDone
	}

	p.keeper, err = openKeeper(record)
	copyFromKeeper := func(i int) (h windows.Handle) {
		if err == nil {
			h, err = copyHandle(windows.Handle(record.GetFiles()[i].GetInode()), p.keeper, windows.CurrentProcess())
		}
		return h
	}
	for i := range p.handles {
		p.handles[i] = copyFromKeeper(i)
	}

	section := copyFromKeeper(spoolHandle)
	if err == nil {
		p.output, err = mapMemory(section)
	}
	if err != nil {
		p.close()
		return nil, nil, err
	}

	p.hasEnded() // stores the exit code, if there is one
	return p, p.output, nil
}

// killMarked has nothing to do: the processes have ended with their keeper.
func killMarked(string) {}

// killFinishedWrapper ends the keeper of a finished attempt, if it still exists. Processes that the
// attempt has left running are not affected.
func killFinishedWrapper(record *jobv1.LedgerProcess) {
	if record == nil {
		return
	}

	if keeper, err := openKeeper(record); err == nil {
		_ = windows.TerminateProcess(keeper, 0)
		_ = windows.Close(keeper)
	}
	removeFiles(record.GetMark())
}
