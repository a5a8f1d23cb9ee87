package action

import (
	"bufio"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"testing"
	"time"
)

// victim is a real process under a name that no other has.
func victim(t *testing.T, name, prelude string) process {
	t.Helper()
	program := filepath.Join(t.TempDir(), name)
	if err := os.Symlink("/bin/sh", program); err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(program, "-c", prelude+"echo; while read -r _; do :; done")
	stdin, _ := cmd.StdinPipe()
	stdout, _ := cmd.StdoutPipe()
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { stdin.Close(); _ = cmd.Wait() })
	if _, err := bufio.NewReader(stdout).ReadString('\n'); err != nil {
		t.Fatal(err)
	}
	p, ok := readProcess(cmd.Process.Pid)
	if !ok {
		t.Fatal("it has not started")
	}
	return p
}

func TestKillEndsRealProcesses(t *testing.T) {
	f := newFakeMachine(t)
	f.second = time.Second
	name := fmt.Sprintf("%07d) (victim", os.Getpid()) // as long as the kernel keeps
	a := victim(t, name+"-a", "")
	b := victim(t, name+"-a", "")
	c := victim(t, name+"-a", "")
	longer := victim(t, name+"-b", "")

	f.fails(fmt.Sprintf(`process %d is %q and not "nginx"`, a.pid, a.name), "process.kill", fmt.Sprint(a.pid, ":nginx"))
	equal(t, a.isRunning(), true)
	f.does("process.kill", fmt.Sprint(a.pid, ":", a.name))
	f.changed(fmt.Sprintf("process %s: running -> ended", a))
	f.fails("there is no process", "process.kill", strconv.Itoa(a.pid))

	f.does("process.kill", name+"-a")
	equal(t, []bool{b.isRunning(), c.isRunning(), longer.isRunning()}, []bool{false, false, true})
	f.fails("no process is called", "process.kill", name+"-a")
}

func TestKillSaysWhatIgnoresIt(t *testing.T) {
	f := newFakeMachine(t)
	p := victim(t, "stubborn", "trap '' TERM HUP; ")
	pid := strconv.Itoa(p.pid)
	f.fails("still runs 10 s after SIGTERM; try --signal KILL", "process.kill", pid)
	f.does("process.kill", pid, "signal=sighup")
	f.changed(fmt.Sprintf("process %s: running -> sent SIGHUP", p))
	f.second = time.Second
	f.does("process.kill", pid, "signal=9")
	equal(t, p.isRunning(), false)
}

// SIGCONT does no harm if a guard should fail.
func TestKillSparesTheMachineAndWarren(t *testing.T) {
	f := newFakeMachine(t)
	for _, words := range [][]string{{}, {"1"}, {"01:init"}, {"0"}, {"-1"}, {"+5"}, {"99999999999"}, {"7:"}, {""}, {"812", "nginx"}, {"x", "signal=SEGV"}} {
		a := append([]string{"signal=CONT"}, words...)
		f.fails("invalid: ", "process.kill", a...)
	}
	f.fails("it is warren itself", "process.kill", strconv.Itoa(os.Getpid()), "signal=CONT")
	f.fails("it is warren itself", "process.kill", strconv.Itoa(victim(t, "warren", "").pid), "signal=CONT")
	equal(t, process{pid: 1}.protectionReason(), "it runs the whole machine")
}
