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

// Enter runs the top-level test t again, in a child process with an empty network namespace. It
// returns true in the child, which goes on with the test. In the parent it returns false once the
// child has ended, and the test must return.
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

	// The child is killed when the thread that started it ends, which another test could cause.
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	cmd := exec.CommandContext(t.Context(), "/proc/self/exe", "-test.run=^"+t.Name()+"$")
	cmd.Env = append(os.Environ(), marker+"="+t.Name(), "PATH="+os.Getenv("PATH")+":/usr/sbin:/sbin")
	cmd.SysProcAttr = &syscall.SysProcAttr{Unshareflags: unix.CLONE_NEWNET | unix.CLONE_NEWNS, Pdeathsig: unix.SIGKILL}
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
	return false
}

// Sh runs a shell script and returns its output. The test fails if any command fails.
func Sh(t *testing.T, script string) string {
	t.Helper()
	out, err := exec.Command("/bin/sh", "-ec", script).CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", script, err, out)
	}
	return strings.TrimSpace(string(out))
}

// In calls open in a network namespace that "ip netns add" has made, and returns the socket. The
// namespace "" is the test's own.
func In[T any](namespace string, open func() (T, error)) (socket T, err error) {
	if namespace == "" {
		return open()
	}

	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	original, err := os.Open("/proc/thread-self/ns/net")
	if err != nil {
		return socket, err
	}
	defer original.Close()
	target, err := os.Open("/run/netns/" + namespace)
	if err != nil {
		return socket, err
	}
	defer target.Close()

	if err := unix.Setns(int(target.Fd()), unix.CLONE_NEWNET); err != nil {
		return socket, err
	}
	socket, err = open()
	if err := unix.Setns(int(original.Fd()), unix.CLONE_NEWNET); err != nil {
		panic(err) // other goroutines would run in the wrong network
	}
	return socket, err
}
