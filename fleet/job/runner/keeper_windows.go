package runner

import (
	"os"
	"path/filepath"

	"golang.org/x/sys/windows"

	jobv1 "warren/api/warren/job/v1"
	"warren/fleet/internal/winsys"
)

// startSink starts a program that reads a pipe to its end, and does nothing else.
func startSink(pipe windows.Handle, start func(string, []string, []*os.File) (*os.Process, error)) (windows.Handle, error) {
	theirs, err := copyHandle(pipe, windows.CurrentProcess(), windows.CurrentProcess())
	if err != nil {
		return 0, err
	}
	input := os.NewFile(uintptr(theirs), "pipe")
	defer input.Close()
	null, err := os.OpenFile(os.DevNull, os.O_WRONLY, 0)
	if err != nil {
		return 0, err
	}
	defer null.Close()
	path := winsys.SystemFile("find.exe") // it wants its text in quotes, which the blank brings
	sink, err := start(path, []string{path, "warren job"}, []*os.File{input, null, null})
	if err != nil {
		return 0, err
	}
	defer sink.Release() //nolint:errcheck // closes a handle
	return handleOf(sink)
}

func (p *process) startKeeper() (err error) {
	var theirs windows.Handle
	if err := windows.CreatePipe(&theirs, &p.gate, nil, 0); err != nil {
		return err
	}
	defer windows.Close(theirs)
	p.keeper, err = startSink(theirs, func(path string, argv []string, files []*os.File) (*os.Process, error) {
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
		p.record.Files = append(p.record.Files, &jobv1.LedgerFile{Inode: uint64(kept)})
	}
	pid, err := windows.GetProcessId(p.keeper)
	p.record.Pid, p.record.Since = int64(pid), created(p.keeper)
	return err
}

func created(process windows.Handle) uint64 {
	var at, other windows.Filetime
	_ = windows.GetProcessTimes(process, &at, &other, &other, &other) // 0 is nobody's
	return uint64(at.HighDateTime)<<32 | uint64(at.LowDateTime)
}

func openKeeper(record *jobv1.LedgerProcess) (windows.Handle, error) {
	h, err := windows.OpenProcess(windows.PROCESS_DUP_HANDLE|windows.PROCESS_QUERY_LIMITED_INFORMATION|windows.PROCESS_TERMINATE, false, uint32(record.GetPid()))
	if err == nil && (record.GetSince() == 0 || created(h) != record.GetSince()) {
		_ = windows.Close(h)
		return 0, os.ErrProcessDone
	}
	return h, err
}

// adopt takes up the run that an earlier node has started, and gives its spool.
func adopt(record *jobv1.LedgerProcess) (_ *process, _ *memory, err error) {
	p := &process{record: record, stopping: make(chan struct{})}
	if len(record.GetFiles()) != handleCount {
		return nil, nil, os.ErrProcessDone
	}
	p.keeper, err = openKeeper(record)
	take := func(i int) (h windows.Handle) {
		if err == nil {
			h, err = copyHandle(windows.Handle(record.GetFiles()[i].GetInode()), p.keeper, windows.CurrentProcess())
		}
		return h
	}
	for i := range p.handles {
		p.handles[i] = take(i)
	}
	section := take(spoolHandle)
	if err == nil {
		p.output, err = mapMemory(section)
	}
	if err != nil {
		p.close()
		return nil, nil, err
	}
	p.hasEnded() // for its exit code
	return p, p.output, nil
}

// killMarked has nothing to do: the processes have ended with their keeper.
func killMarked(string) {}

// killSpent ends a keeper that is no longer needed, if it is still there. What its
// program has left running stays.
func killSpent(record *jobv1.LedgerProcess) {
	if record == nil {
		return
	}
	if keeper, err := openKeeper(record); err == nil {
		_, _ = windows.TerminateProcess(keeper, 0), windows.Close(keeper)
	}
	removeFiles(record.GetMark())
}
