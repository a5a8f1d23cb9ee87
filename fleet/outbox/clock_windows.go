package outbox

import (
	"time"

	"golang.org/x/sys/windows"

	"warren/fleet/internal/winsys"
)

func systemClock() clock {
	boot, err := winsys.LastBoot()
	if err != nil {
		return processClock()
	}
	return clock{bootID: uint32(boot.ID ^ boot.ID>>32), now: time.Now, uptime: windows.DurationSinceBoot}
}
