package winsys

import (
	"fmt"
	"unsafe"

	"golang.org/x/sys/windows"
)

// Session is a session of Windows, with or without a user.
type Session struct {
	ID uint32
	// Station is a name such as "Console" or "RDP-Tcp#1". It is empty while the session is
	// disconnected.
	Station string
	// Active is true if somebody is logged in and connected.
	Active bool
}

// Sessions lists all sessions, including the one in which services run.
func Sessions() (all []Session, _ error) {
	var first *windows.WTS_SESSION_INFO
	var n uint32
	if err := windows.WTSEnumerateSessions(0, 0, 1, &first, &n); err != nil {
		return nil, fmt.Errorf("list sessions: %w", err)
	}
	defer windows.WTSFreeMemory(uintptr(unsafe.Pointer(first)))

	for _, s := range unsafe.Slice(first, n) {
		all = append(all, Session{s.SessionID, windows.UTF16PtrToString(s.WindowStationName), s.State == windows.WTSActive})
	}
	return all, nil
}
