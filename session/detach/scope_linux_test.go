package detach

import (
	"os"
	"os/exec"
	"slices"
	"strconv"
	"syscall"
	"testing"
)

func TestGroupOf(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct{ text, want string }{
		"unified": {"0::/system.slice/warren.service\n", "/system.slice/warren.service"},
		"legacy":  {"9:pids:/x\n1:name=systemd:/system.slice/warren.service\n0::/\n", "/system.slice/warren.service"},
		"colons":  {"0::/system.slice/a:b.service\n", "/system.slice/a:b.service"},
		"none":    {"", ""},
		"odd":     {"nonsense\n", ""},
	} {
		if got := groupOf(tt.text); got != tt.want {
			t.Errorf("%s: %q, want %q", name, got, tt.want)
		}
	}
}

// TestAmong finds what a session started, also where it has left the session or
// dropped its environment, and nobody else's processes.
func TestAmong(t *testing.T) {
	t.Parallel()
	start := func(environment []string, leads bool) int {
		cmd := exec.CommandContext(t.Context(), "sleep", "60")
		cmd.Env, cmd.SysProcAttr = environment, &syscall.SysProcAttr{Setsid: leads}
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() {
			_ = cmd.Process.Kill()
			_ = cmd.Wait()
		})
		return cmd.Process.Pid
	}
	const mark = "WARREN_SESSION=5"
	leader, daemon := start(nil, true), start([]string{"A=b", mark}, true)
	foreign, longer := start([]string{"A=b"}, true), start([]string{mark + "5"}, true)
	var numbers []string
	for _, pid := range []int{os.Getpid(), leader, daemon, foreign, longer, 1 << 30} {
		numbers = append(numbers, strconv.Itoa(pid))
	}
	got := Programs{Leader: leader, Mark: mark}.filterPIDs(append(numbers, "x"))
	if want := []uint32{uint32(leader), uint32(daemon)}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v of %v", got, want, numbers)
	}
}
