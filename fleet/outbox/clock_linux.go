package outbox

import (
	"hash/crc32"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

func systemClock() clock {
	id, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	if err != nil {
		return processClock()
	}
	return clock{bootID: crc32.ChecksumIEEE(id), now: time.Now, uptime: func() time.Duration {
		var t unix.Timespec
		_ = unix.ClockGettime(unix.CLOCK_BOOTTIME, &t) // every kernel that runs Go has this clock
		return time.Duration(t.Nano())
	}}
}
