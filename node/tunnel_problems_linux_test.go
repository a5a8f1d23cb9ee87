package node

import (
	"net/netip"
	"os/exec"
	"runtime"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"warren/internal/testing/needtest"
	"warren/node/enrol"
	"warren/node/fault"
)

// TestRangeBesideTailscale has a Tailscale on the machine, in a network
// namespace of this test's thread. The thread ends with the test.
func TestRangeBesideTailscale(t *testing.T) {
	needtest.Root(t)
	needtest.Programs(t, "ip")
	done := make(chan struct{})
	go func() {
		defer close(done)
		runtime.LockOSThread()
		if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
			t.Error(err)
			return
		}
		mine := netip.MustParsePrefix("100.80.0.0/16")
		if err := enrol.CheckRange(mine); err != nil {
			t.Errorf("without Tailscale: %v", err)
		}
		if found := rangeProblems(mine); found != nil {
			t.Errorf("without Tailscale: %v", found)
		}
		for _, args := range []string{
			"tuntap add tailscale0 mode tun", "addr add 100.101.102.103/32 dev tailscale0", "link set tailscale0 up",
		} {
			if out, err := exec.Command("ip", strings.Fields(args)...).CombinedOutput(); err != nil {
				t.Errorf("ip %s: %v: %s", args, err, out)
				return
			}
		}
		if found := rangeProblems(mine); len(found) != 1 || !strings.Contains(found[0].Summary, "(100.80.0.0/16)") {
			t.Errorf("a machine that joined such a mesh is told %v", found)
		}
		err := enrol.CheckRange(mine)
		if fault.KindOf(err) != fault.Conflict || !strings.Contains(err.Error(), "Tailscale") {
			t.Errorf("beside Tailscale: %v", err)
		}
		if err := enrol.CheckRange(netip.MustParsePrefix("10.99.0.0/16")); err != nil {
			t.Errorf("another range: %v", err)
		}
	}()
	<-done
}
