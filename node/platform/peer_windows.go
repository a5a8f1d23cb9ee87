package platform

import (
	"errors"
	"fmt"
	"net"
	"runtime"

	"golang.org/x/sys/windows"

	"warren/session/namedpipe"
)

// PeerUID identifies the client of a named pipe from ListenSocket, by the token with which it
// opened the pipe. uid is 0 for SYSTEM and for an elevated administrator, and otherwise a number
// derived from the account. There is no primary group, so gid is -1.
func PeerUID(conn net.Conn) (uid, gid, pid int, err error) {
	pipe, ok := conn.(namedpipe.Conn)
	if !ok {
		return -1, -1, 0, fmt.Errorf("peer of %T: no named pipe", conn)
	}
	raw, err := pipe.SyscallConn()
	if err != nil {
		return -1, -1, 0, fmt.Errorf("peer of pipe: %w", err)
	}

	var token windows.Token
	var process uint32
	var tokenErr error
	err = raw.Control(func(h uintptr) {
		_ = windows.GetNamedPipeClientProcessId(windows.Handle(h), &process) // only informational
		token, tokenErr = clientToken(h)
	})
	if err := errors.Join(err, tokenErr); err != nil {
		return -1, -1, 0, fmt.Errorf("peer of pipe: %w", err)
	}
	defer closeHandle(windows.Handle(token))

	uid, err = tokenUID(token)
	return uid, -1, int(process), err
}

// clientToken impersonates the client for as long as it takes to open its token.
func clientToken(pipe uintptr) (token windows.Token, err error) {
	impersonate := windows.NewLazySystemDLL("advapi32.dll").NewProc("ImpersonateNamedPipeClient")
	if err := impersonate.Find(); err != nil {
		return 0, err
	}

	done := make(chan struct{})
	go func() { // a thread that cannot revert stays locked, and so ends with this goroutine
		defer close(done)
		runtime.LockOSThread()
		if ok, _, failed := impersonate.Call(pipe); ok == 0 {
			err = failed
		} else {
			err = windows.OpenThreadToken(windows.CurrentThread(), windows.TOKEN_QUERY, true, &token)
		}
		if windows.RevertToSelf() == nil {
			runtime.UnlockOSThread()
		}
	}()
	<-done
	return token, err
}
