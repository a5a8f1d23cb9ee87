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

// rootAndServices returns the values of host.root and host.services for this system. It does not
// use %ProgramFiles%, since the parent of a process can set that variable.
func rootAndServices() (root string, services scm) {
	root, err := windows.KnownFolderPath(windows.FOLDERID_ProgramFiles, windows.KF_FLAG_DONT_VERIFY)
	if err != nil {
		root = `C:\Program Files`
	}
	return root, realSCM{}
}

// isPrivileged reports whether this process may install services.
func isPrivileged() bool {
	h, err := windows.OpenSCManager(nil, nil, windows.SC_MANAGER_CREATE_SERVICE)
	return err == nil && windows.CloseServiceHandle(h) == nil
}

// watchFunc runs the watcher once, and reports whether it must run again. It implements
// svc.Handler.
type watchFunc func(ctx context.Context, log func(string)) (runAgain bool)

// runAsService runs the watcher until it is done or told to stop, and returns the exit code.
func runAsService(watch watchFunc) int {
	if err := svc.Run(watcherService, watch); err != nil {
		fmt.Fprintf(os.Stderr, "warren: %s is only for an update to run: %v\n", watcherArg, err)
		return 2
	}
	return 0
}

// Execute implements svc.Handler. It calls watch, with growing pauses, until watch is done or the
// service is told to stop. It asks for early notice of a shutdown, so that there is time to put the
// old program back.
func (watch watchFunc) Execute(_ []string, requests <-chan svc.ChangeRequest, status chan<- svc.Status) (isServiceSpecific bool, code uint32) {
	status <- svc.Status{State: svc.Running, Accepts: svc.AcceptStop | svc.AcceptShutdown | svc.AcceptPreShutdown}
	ctx, stop := context.WithCancel(context.Background())
	defer stop()

	done := make(chan struct{})
	go func() { // waited for below
		defer close(done)
		for wait := time.Duration(0); retry.Pause(ctx, wait) && watch(ctx, logEvent); {
			wait = min(2*wait+restartDelay, time.Minute)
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
			status <- svc.Status{State: svc.StopPending, WaitHint: uint32(stopTimeout / time.Millisecond)}
			stop()
		}
	}
}

// logEvent writes a line to the Application event log, under the node's name.
func logEvent(line string) {
	if events, err := eventlog.Open(nodeService); err == nil {
		_, _ = events.Info(2, line), events.Close()
	}
}

// translateSCMError converts errors of the service control manager: a missing service becomes
// fs.ErrNotExist, as scm promises, and a pending deletion becomes advice for the user.
func translateSCMError(err error) error {
	switch {
	case errors.Is(err, windows.ERROR_SERVICE_DOES_NOT_EXIST):
		return fmt.Errorf("the service is not installed: %w", os.ErrNotExist)
	case errors.Is(err, windows.ERROR_SERVICE_MARKED_FOR_DELETE):
		return errors.New("a program still has that of the last update open: close the Services window or restart the machine, then run the job again")
	}
	return err
}
