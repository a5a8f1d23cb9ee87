package service

import (
	"context"
	"io"
	"runtime/debug"
	"testing"

	"golang.org/x/sys/windows"
	"golang.org/x/sys/windows/svc"

	"warren/internal/testing/waittest"
	"warren/node/platform"
)

func TestTheNodeHearsOfSessionChanges(t *testing.T) {
	requests, status := make(chan svc.ChangeRequest), make(chan svc.Status, 2)
	given, ended := make(chan (<-chan struct{}), 1), make(chan error, 1)
	dir := platform.Dir(t.TempDir() + `\state`)
	t.Cleanup(func() { _ = debug.SetCrashOutput(nil, debug.CrashOptions{}) }) // it holds a file there
	go func() {
		ended <- superviseNode(t.Context(), dir, func(ctx context.Context, _ io.Writer, sessions <-chan struct{}) error {
			given <- sessions
			<-ctx.Done()
			return nil
		}, requests, status)
	}()
	sessions := waittest.Next(t, "the node's start", given)
	for _, event := range []uint32{windows.WTS_SESSION_LOGON, windows.WTS_SESSION_LOCK, windows.WTS_CONSOLE_DISCONNECT, windows.WTS_SESSION_LOGOFF} {
		requests <- svc.ChangeRequest{Cmd: svc.SessionChange, EventType: event}
		waittest.Next(t, sessionChange(event), sessions)
	}
	for range 3 { // a node that does not listen holds up no stop
		requests <- svc.ChangeRequest{Cmd: svc.SessionChange, EventType: windows.WTS_SESSION_LOGON}
	}
	requests <- svc.ChangeRequest{Cmd: svc.Stop}
	if err := waittest.Next(t, "the service's end", ended); err != nil {
		t.Error(err)
	}
}
