package snmp

import (
	"errors"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"

	"warren/internal/testing/needtest"
	"warren/internal/testing/waittest"
	"warren/programs/poller/kind/kindtest"
	"warren/programs/poller/snmp/snmptest"
)

// fullFilesystem mounts a small ext4, and fills it until only root's reserve is left.
func fullFilesystem(t *testing.T) (mount string) {
	run := func(args ...string) {
		t.Helper()
		if out, err := exec.Command(args[0], args[1:]...).CombinedOutput(); err != nil {
			t.Fatalf("%v: %v: %s", args, err, out)
		}
	}
	image := filepath.Join(t.TempDir(), "image")
	mount = t.TempDir()
	run("mkfs.ext4", "-q", image, "32M")
	run("mount", "-o", "loop", image, mount)
	t.Cleanup(func() { run("umount", mount) })
	file, err := os.Create(filepath.Join(mount, "filler"))
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	for {
		var stat syscall.Statfs_t
		if err := syscall.Statfs(mount, &stat); err != nil {
			t.Fatal(err)
		}
		if stat.Bavail == 0 {
			return mount
		}
		_, err := file.Write(make([]byte, max(stat.Bavail/2, 1)*uint64(stat.Bsize)))
		if err = errors.Join(err, file.Sync()); err != nil {
			t.Fatal(err)
		}
	}
}

func TestWhatDfCallsFullIsFull(t *testing.T) {
	waittest.Long(t)
	needtest.Root(t)
	needtest.Programs(t, "snmpd", "mkfs.ext4", "mount")
	mount := fullFilesystem(t)
	// An estimate has to stay above the 95 % of DiskFull.
	for config, tolerance := range map[string]float64{"includeAllDisks 1%": 0, "# the reserve is estimated": 0.04} {
		address := kindtest.FreeAddress(t)
		snmptest.Snmpd(t, address, "rocommunity public 127.0.0.1", config)
		r := mustPoll(t, kindtest.Open(t, Kind(), kindtest.Device{Target: address}))
		if used := kindtest.Values(r)["warren_disk_used_ratio "+mount]; math.Abs(used-1) > tolerance {
			t.Errorf("%s: %v is used; found %v", config, used, r.Findings)
		}
	}
}
