package main

import (
	"time"

	"golang.org/x/sys/windows"
)

// hasInput waits until the console has a character to read. Its handle would also signal a key's release.
func hasInput(_ int, wait time.Duration) bool {
	keyWaits := windows.NewLazySystemDLL("msvcrt.dll").NewProc("_kbhit")
	for end := time.Now().Add(wait); keyWaits.Find() == nil && time.Now().Before(end); time.Sleep(10 * time.Millisecond) { //nolint:forbidigo // the wait is short, and the console offers no event for it
		if waits, _, _ := keyWaits.Call(); int32(waits) != 0 {
			return true
		}
	}
	return false
}
