package winsys

import (
	"fmt"
	"time"
	"unsafe"

	"golang.org/x/sys/windows"
)

// Boot describes the kernel's last start. Resuming from sleep, hibernation or Fast Startup does not
// count as a start.
type Boot struct {
	// ID identifies the boot. Unlike Time, it stays the same when the clock is set.
	ID   uint64
	Time time.Time
}

// LastBoot returns the last boot, which it reads from SYSTEM_TIMEOFDAY_INFORMATION.
func LastBoot() (Boot, error) {
	var info struct {
		bootTime windows.Filetime
		_        [3]int64
		// bootTimeBias is how far setting the clock has moved bootTime.
		bootTimeBias uint64
		_            uint64
	}
	if err := windows.NtQuerySystemInformation(windows.SystemTimeOfDayInformation, unsafe.Pointer(&info), uint32(unsafe.Sizeof(info)), nil); err != nil {
		return Boot{}, fmt.Errorf("read the time of the boot: %w", err)
	}

	ticks := uint64(info.bootTime.HighDateTime)<<32 | uint64(info.bootTime.LowDateTime)
	return Boot{ID: ticks - info.bootTimeBias, Time: time.Unix(0, info.bootTime.Nanoseconds())}, nil
}
