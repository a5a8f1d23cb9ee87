package metrics

import (
	"context"
	"os/exec"
	"strconv"
	"strings"
	"time"

	"github.com/shirou/gopsutil/v4/disk"
)

const (
	// macDataVolume holds the users' files on a Mac. No other system mounts it.
	macDataVolume = "/System/Volumes/Data"
	// capacityInterval is how long an answer of macOS is used, since asking starts a program.
	capacityInterval = 5 * time.Minute
	// capacityScript reaches Foundation without cgo.
	capacityScript = `ObjC.import("Foundation");
var capacity = Ref();
$.NSURL.fileURLWithPath("` + macDataVolume + `").getResourceValueForKeyError(capacity, "NSURLVolumeAvailableCapacityForImportantUsageKey", null);
String(ObjC.unwrap(capacity[0]))`
)

type usageFunc = func(mount string) (*disk.UsageStat, error)

// withPurgeableSpace counts the snapshots and iCloud copies that macOS deletes on demand as free
// space. statfs counts them as used. The result must not be called twice at once for one mount.
func withPurgeableSpace(measure usageFunc, askCapacity func() string) usageFunc {
	var available uint64
	var asked time.Time
	return func(mount string) (*disk.UsageStat, error) {
		u, err := measure(mount)
		if err != nil || mount != macDataVolume {
			return u, err
		}

		if time.Since(asked) >= capacityInterval {
			available, _ = strconv.ParseUint(strings.TrimSpace(askCapacity()), 10, 64) // a failure is out of the range below
			asked = time.Now()
		}
		if size := u.Used + u.Free; u.Free < available && available <= size {
			u.Free = available
			u.Used = size - available
		}
		return u, nil
	}
}

// askMacCapacity returns the number of bytes that the Finder shows as available, or no number after
// a failure. macOS answers 0 while nobody is logged in.
func askMacCapacity() string {
	ctx, cancel := context.WithTimeout(context.Background(), mountTimeout/2)
	defer cancel()
	printed, _ := exec.CommandContext(ctx, "osascript", "-l", "JavaScript", "-e", capacityScript).Output()
	return string(printed)
}
