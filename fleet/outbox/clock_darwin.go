package outbox

import (
	"hash/crc32"
	"time"

	"golang.org/x/sys/unix"
)

func systemClock() clock {
	id, err := unix.Sysctl("kern.bootsessionuuid")
	if err != nil {
		return processClock()
	}
	return clock{bootID: crc32.ChecksumIEEE([]byte(id)), now: time.Now, uptime: func() time.Duration {
		var t unix.Timespec
		// Unlike Go's clock, this clock keeps running while the Mac sleeps.
		_ = unix.ClockGettime(unix.CLOCK_MONOTONIC_RAW, &t)
		return time.Duration(t.Nano())
	}}
}
