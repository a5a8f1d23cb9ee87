package runner

import (
	"errors"
	"io"
	"os"
	"os/exec"
	"syscall"
	"testing"

	jobv1 "warren/api/warren/job/v1"
)

func TestOnlyTheFilesThatAWrapperWasGivenAreAdopted(t *testing.T) {
	create := func() *os.File {
		f := must(os.CreateTemp(t.TempDir(), ""))
		t.Cleanup(func() { _ = f.Close() })
		return f
	}
	for _, replaced := range []int{0, 6, 7, 8, 9} {
		record, cmd := &jobv1.LedgerProcess{}, exec.CommandContext(t.Context(), "sleep", "600")
		cmd.ExtraFiles = make([]*os.File, 3)
		for fd := 6; fd <= 9; fd++ {
			f := create()
			record.Files = append(record.Files, must(identifyFile(f)))
			if fd == replaced {
				f = create()
			}
			cmd.ExtraFiles = append(cmd.ExtraFiles, f)
		}
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = cmd.Wait() })
		s, _ := readStat(cmd.Process.Pid)
		record.Pid, record.Since = int64(cmd.Process.Pid), s.startTime
		p, spool, err := adoptProcess(record)
		if (err == nil) != (replaced == 0) {
			t.Errorf("with descriptor %d replaced: %v", replaced, err)
		}
		p.release(false)
		_ = spool.Close()
	}
}

// macOS calls abandon in place of adopt.
func TestAnAbandonedRunEndsWithAllItsProcesses(t *testing.T) {
	cmd := exec.CommandContext(t.Context(), "sh", "-c", "sleep 600 & setsid sleep 600 & echo started; wait")
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	output := must(cmd.StdoutPipe())
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Wait() })
	must(io.ReadFull(output, make([]byte, len("started\n"))))
	s, _ := readStat(cmd.Process.Pid)
	record := &jobv1.LedgerProcess{Pid: int64(cmd.Process.Pid), Since: s.startTime + 1}
	if err := abandonRun(record); !errors.Is(err, os.ErrProcessDone) || len(findRunProcesses(cmd.Process.Pid, "")) != 3 {
		t.Errorf("a later process with the wrapper's number was not left alone: %v", err)
	}
	record.Since = s.startTime
	if err := abandonRun(record); !errors.Is(err, errAbandoned) {
		t.Fatal(err)
	}
	must(io.ReadAll(output)) // it ends when all three have
}
