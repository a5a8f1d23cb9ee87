package netnstest

import (
	"os"
	"os/exec"
	"runtime"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"warren/internal/testing/needtest"
)

// Enter runs a top-level test again, in a process with an empty network. It is true
// in that process; where it is false the test is over.
func Enter(t *testing.T) bool {
	t.Helper()
	const marker = "WARREN_TEST_IN_NETNS"
	if os.Getenv(marker) == t.Name() {
		Sh(t, "mount -t tmpfs none /run; ip link set lo up")
		return true
	}
	needtest.Root(t)
	needtest.Programs(t, "ip", "nft", "sysctl")
	t.Parallel()
	runtime.LockOSThread() // the process is killed when this thread ends, which another test could cause
	defer runtime.UnlockOSThread()
	cmd := exec.CommandContext(t.Context(), "/proc/self/exe", "-test.run=^"+t.Name()+"$")
	cmd.Env = append(os.Environ(), marker+"="+t.Name(), "PATH="+os.Getenv("PATH")+":/usr/sbin:/sbin")
	cmd.SysProcAttr = &syscall.SysProcAttr{Unshareflags: unix.CLONE_NEWNET | unix.CLONE_NEWNS, Pdeathsig: unix.SIGKILL}
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
	return false
}

// Sh runs a script, every command of which has to succeed, and gives its output.
func Sh(t *testing.T, script string) string {
	t.Helper()
	out, err := exec.Command("/bin/sh", "-ec", script).CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", script, err, out)
	}
	return strings.TrimSpace(string(out))
}

// In opens a socket in a namespace made by ip netns add; "" is the test's own.
func In[T any](namespace string, open func() (T, error)) (socket T, err error) {
	if namespace == "" {
		return open()
	}
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	home, err := os.Open("/proc/thread-self/ns/net")
	if err != nil {
		return socket, err
	}
	defer home.Close()
	there, err := os.Open("/run/netns/" + namespace)
	if err != nil {
		return socket, err
	}
	defer there.Close()
	if err := unix.Setns(int(there.Fd()), unix.CLONE_NEWNET); err != nil {
		return socket, err
	}
	socket, err = open()
	if err := unix.Setns(int(home.Fd()), unix.CLONE_NEWNET); err != nil {
		panic(err) // other goroutines would run in the wrong network
	}
	return socket, err
}
