package wts

import (
	"os"
	"slices"
	"unsafe"

	"golang.org/x/sys/windows"
)

// Session is a Windows session, with or without a logged-in user.
type Session struct {
	ID uint32
	// State is the connection state, such as windows.WTSActive.
	State uint32
}

// Sessions lists all sessions of this machine.
func Sessions() (all []Session, _ error) {
	var first *windows.WTS_SESSION_INFO
	var n uint32
	if err := windows.WTSEnumerateSessions(0, 0, 1, &first, &n); err != nil {
		return nil, err
	}
	defer windows.WTSFreeMemory(uintptr(unsafe.Pointer(first)))

	for _, s := range unsafe.Slice(first, n) {
		all = append(all, Session{s.SessionID, s.State})
	}
	return all, nil
}

// Values of WTS_INFO_CLASS.
const (
	userName   = 5
	domainName = 7
	infoEx     = 25
)

// User returns the logged-in user. The name is empty at the login screen.
func (s Session) User() (domain, name string, _ error) {
	user, err := s.queryInfo(userName)
	if err != nil {
		return "", "", err
	}

	userDomain, err := s.queryInfo(domainName)
	return windows.UTF16ToString(userDomain), windows.UTF16ToString(user), err
}

// Locked reports whether the session is locked. It returns false if the query fails.
func (s Session) Locked() bool {
	// WTSINFOEXW has SessionFlags at byte 16; 0 is WTS_SESSIONSTATE_LOCK.
	info, _ := s.queryInfo(infoEx)
	return len(info) >= 10 && info[8] == 0 && info[9] == 0
}

var querySession = windows.NewLazySystemDLL("wtsapi32.dll").NewProc("WTSQuerySessionInformationW") //nolint:gochecknoglobals // an entry point

func (s Session) queryInfo(class uintptr) ([]uint16, error) {
	var buffer *uint16
	var size uint32
	if ok, _, err := querySession.Call(0, uintptr(s.ID), class, uintptr(unsafe.Pointer(&buffer)), uintptr(unsafe.Pointer(&size))); ok == 0 {
		return nil, os.NewSyscallError(querySession.Name, err)
	}
	defer windows.WTSFreeMemory(uintptr(unsafe.Pointer(buffer)))
	return slices.Clone(unsafe.Slice(buffer, size/2)), nil
}
