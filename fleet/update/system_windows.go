package update

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"golang.org/x/sys/windows"
	"golang.org/x/sys/windows/svc"
	"golang.org/x/sys/windows/svc/eventlog"

	"warren/internal/retry"
)

// place does not go by %ProgramFiles%, which whoever starts a process can set.
func place() (root string, services scm) {
	root, err := windows.KnownFolderPath(windows.FOLDERID_ProgramFiles, windows.KF_FLAG_DONT_VERIFY)
	if err != nil {
		root = `C:\Program Files`
	}
	return root, realSCM{}
}

// privileged reports whether this process may install services.
func privileged() bool {
	h, err := windows.OpenSCManager(nil, nil, windows.SC_MANAGER_CREATE_SERVICE)
	return err == nil && windows.CloseServiceHandle(h) == nil
}

// watching is the watcher as a svc.Handler.
type watching func(ctx context.Context, say func(string)) (again bool)

// asService runs the watcher until it is done or told to stop, and gives the exit code.
func asService(watch watching) int {
	if err := svc.Run(watcherService, watch); err != nil {
		fmt.Fprintf(os.Stderr, "warren: %s is only for an update to run: %v\n", watcherWord, err)
		return 2
	}
	return 0
}

// Execute asks to be told of a shutdown early, so that there is time to put the old
// program back.
func (watch watching) Execute(_ []string, requests <-chan svc.ChangeRequest, status chan<- svc.Status) (own bool, code uint32) {
	status <- svc.Status{State: svc.Running, Accepts: svc.AcceptStop | svc.AcceptShutdown | svc.AcceptPreShutdown}
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	done := make(chan struct{})
	go func() { // waited for below
		defer close(done)
		for wait := time.Duration(0); retry.Pause(ctx, wait) && watch(ctx, note); {
			wait = min(2*wait+againTime, time.Minute)
		}
	}()
	for {
		select {
		case <-done:
			return false, 0
		case r := <-requests:
			if r.Cmd == svc.Interrogate {
				status <- r.CurrentStatus
				continue
			}
			status <- svc.Status{State: svc.StopPending, WaitHint: uint32(stopTime / time.Millisecond)}
			stop()
		}
	}
}

// note writes to the event log Application, under the node's name.
func note(line string) {
	if events, err := eventlog.Open(nodeService); err == nil {
		_, _ = events.Info(2, line), events.Close()
	}
}

// explained gives the errors of the service control manager the meanings of scm.
func explained(err error) error {
	switch {
	case errors.Is(err, windows.ERROR_SERVICE_DOES_NOT_EXIST):
		return fmt.Errorf("the service is not installed: %w", os.ErrNotExist)
	case errors.Is(err, windows.ERROR_SERVICE_MARKED_FOR_DELETE):
		return errors.New("a program still has that of the last update open: close the Services window or restart the machine, then run the job again")
	}
	return err
}
