package runner

import (
	"os"
	"os/exec"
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
			record.Files = append(record.Files, must(identify(f)))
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
		record.Pid, record.Since = int64(cmd.Process.Pid), s.since
		p, spool, err := adopt(record)
		if (err == nil) != (replaced == 0) {
			t.Errorf("with descriptor %d replaced: %v", replaced, err)
		}
		p.release(false)
		_ = spool.Close()
	}
}
