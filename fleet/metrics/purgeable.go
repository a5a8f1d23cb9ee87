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
	// capacityInterval is how long macOS's figure for the available space is cached, since asking
	// for it starts a program.
	capacityInterval = 5 * time.Minute
	// capacityScript is JavaScript for osascript. It gets that figure from Foundation, without cgo.
	capacityScript = `ObjC.import("Foundation");
var capacity = Ref();
$.NSURL.fileURLWithPath("` + macDataVolume + `").getResourceValueForKeyError(capacity, "NSURLVolumeAvailableCapacityForImportantUsageKey", null);
String(ObjC.unwrap(capacity[0]))`
)

type usageFunc = func(mount string) (*disk.UsageStat, error)

// withPurgeableSpace wraps measure so that purgeable space counts as free. That is the space of the
// snapshots and iCloud copies that macOS deletes on demand, which statfs counts as used. The
// returned function must not be called concurrently for one mount.
func withPurgeableSpace(measure usageFunc, askCapacity func() string) usageFunc {
	var available uint64
	var lastAsked time.Time
	return func(mount string) (*disk.UsageStat, error) {
		u, err := measure(mount)
		if err != nil || mount != macDataVolume {
			return u, err
		}

		if time.Since(lastAsked) >= capacityInterval {
			// A failure gives a value that the range check below rejects.
			available, _ = strconv.ParseUint(strings.TrimSpace(askCapacity()), 10, 64)
			lastAsked = time.Now()
		}
		if size := u.Used + u.Free; u.Free < available && available <= size {
			u.Free = available
			u.Used = size - available
		}
		return u, nil
	}
}

// askMacCapacity returns, in decimal, the number of bytes that the Finder shows as available. After
// a failure the result is not a number. macOS answers 0 while nobody is logged in.
func askMacCapacity() string {
	ctx, cancel := context.WithTimeout(context.Background(), mountTimeout/2)
	defer cancel()
	output, _ := exec.CommandContext(ctx, "osascript", "-l", "JavaScript", "-e", capacityScript).Output()
	return string(output)
}
