package benchmesh

import (
	"os"
	"os/exec"
	"testing"
	"time"

	"warren/internal/testing/waittest"
)

func TestProcessorTimesAreReadAfterANameWithSpaces(t *testing.T) {
	own, ofEndedChildren, err := parseProcessorTimes("42 (a b) S 1 42 42 0 -1 4194560 900 80 7 6 150 50 30 4 20 0 9 0 12345\n")
	if own != 2*time.Second || ofEndedChildren != 340*time.Millisecond || err != nil {
		t.Errorf("the times are %s and %s, %v", own, ofEndedChildren, err)
	}
	if _, _, err := parseProcessorTimes(""); err == nil {
		t.Error("an empty file has CPU times")
	}
}

func TestMemoryIsInMillionsOfBytes(t *testing.T) {
	got, ok := parseMemory("Name:\twarren\nVmHWM:\t  500000 kB\nVmRSS:\t  250000 kB\nRssAnon:\t  125000 kB\nRssFile:\t  125000 kB\n")
	if want := (Memory{Resident: 256, Peak: 512, Anonymous: 128}); got != want || !ok {
		t.Errorf("the memory is %+v, want %+v", got, want)
	}
	if got, ok := parseMemory("Name:\twarren\nState:\tZ (zombie)\n"); ok {
		t.Errorf("a process that has ended has %+v", got)
	}
}

func TestAnEmbeddedProgramIsFoundAndMeasuredWhileItRuns(t *testing.T) {
	program := exec.CommandContext(t.Context(), "sh", "-c", "read -r line")
	program.Args[0] = "warren-poller"
	stdin, err := program.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := program.Start(); err != nil {
		t.Fatal(err)
	}
	pid := program.Process.Pid
	waittest.Until(t, "the program is found", func() bool { return EmbeddedProgram(os.Getpid(), "poller") == pid })
	if other := EmbeddedProgram(os.Getpid(), "telemetry"); other != 0 {
		t.Errorf("process %d was taken for another program", other)
	}
	if memory, err := ReadMemory(os.Getpid()); err != nil || memory.Anonymous <= 0 || memory.Resident < memory.Anonymous {
		t.Errorf("this test has the memory %+v, %v", memory, err)
	}
	if _, err := ProcessorTime(pid); err != nil {
		t.Error(err)
	}
	waittest.Until(t, "this test has used the CPU", func() bool {
		for began := time.Now(); time.Since(began) < tick; {
			_ = Kernel()
		}
		return TreeProcessorTime(os.Getpid()) > 0 && BusyTime() > 0
	})

	_ = stdin.Close()
	_ = program.Wait() // read fails at the end of its input
	if _, err := ReadMemory(pid); err == nil || EmbeddedProgram(os.Getpid(), "poller") != 0 {
		t.Error("a program that has ended is still found")
	}
}
