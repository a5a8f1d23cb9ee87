package service

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"golang.org/x/sys/windows"
	"golang.org/x/sys/windows/svc"
	"golang.org/x/sys/windows/svc/eventlog"

	"warren/node/fault"
	"warren/node/platform"
)

// stopTimeout is how long a node may take to stop.
const stopTimeout = 20 * time.Second

// Run is the main function of the Windows service. It runs node until node returns or the service
// manager stops it. The process must exit when Run returns. The manager then restarts it, unless it
// was asked to stop or has failed permanently, as with invalid options or a revoked machine.
func Run(ctx context.Context, dir platform.Dir, node Node) error {
	ended := make(chan error, 2)
	go func() { // it ends with the process
		ended <- svc.Run(serviceName, handler(func(requests <-chan svc.ChangeRequest, status chan<- svc.Status) uint32 {
			err := superviseNode(ctx, dir, node, requests, status)
			if err == nil || fault.Of(err).Reason == "no-mesh" { // not having joined a mesh yet is no failure
				return 0
			}

			writeEventLog(err)
			if !isPermanent(err) {
				// The manager restarts a service only if it exits without reporting a stop. So Run
				// returns while this handler blocks.
				ended <- err
				select {}
			}
			return uint32(fault.ExitCode(err))
		}))
	}()

	err := <-ended
	if errors.Is(err, windows.ERROR_FAILED_SERVICE_CONTROLLER_CONNECT) {
		return fault.New(fault.Invalid, "--service is for the service manager of Windows").Try("warren install --now, or warren up")
	}
	return err
}

// handler is a svc.Handler that returns a service-specific exit code.
type handler func(<-chan svc.ChangeRequest, chan<- svc.Status) uint32

func (h handler) Execute(_ []string, requests <-chan svc.ChangeRequest, status chan<- svc.Status) (isServiceSpecific bool, code uint32) {
	code = h(requests, status)
	return code != 0, code
}

// superviseNode runs node, and handles the service manager's requests until node has ended.
func superviseNode(ctx context.Context, dir platform.Dir, node Node, requests <-chan svc.ChangeRequest, status chan<- svc.Status) error {
	// Report "running" at once. The node may wait long for a person's approval, and the boot must
	// not wait with it.
	status <- svc.Status{State: svc.Running, Accepts: svc.AcceptStop | svc.AcceptShutdown | svc.AcceptPreShutdown | svc.AcceptSessionChange}

	file, err := openLog(dir)
	if err != nil {
		return err
	}
	defer file.Close()
	log := slog.New(slog.NewTextHandler(file, nil)).With("part", "service")

	ctx, stop := context.WithCancel(ctx)
	defer stop()
	done := make(chan error, 1)
	sessionChanged := make(chan struct{}, 1)
	go func() { done <- node(ctx, file, sessionChanged) }() // waited for below, for stopTimeout at most

	var stopDeadline <-chan time.Time // nil until the manager requests a stop
	for {
		select {
		case err := <-done:
			if err != nil {
				log.Error("the node ended", "err", fault.Format(err))
			}
			if stopDeadline != nil {
				return nil // an error during a requested stop must not cause a restart
			}
			return err
		case <-stopDeadline:
			log.Error("the node did not stop in time")
			return nil
		case r := <-requests:
			switch r.Cmd {
			case svc.Interrogate:
				status <- r.CurrentStatus
			case svc.SessionChange:
				if change := sessionChange(r.EventType); change != "" {
					log.Info("a Windows session changed", "change", change)
				}
				select {
				case sessionChanged <- struct{}{}:
				default: // a notification is already pending
				}
			case svc.Stop, svc.Shutdown, svc.PreShutdown:
				if stopDeadline == nil {
					log.Info("was asked to stop")
					status <- svc.Status{State: svc.StopPending, WaitHint: uint32(stopTimeout.Milliseconds())}
					stopDeadline = time.After(stopTimeout)
					stop()
				}
			default: // the service has not subscribed to other requests
			}
		}
	}
}

// sessionChange returns the name of a Windows session (WTS) event, or "" if it is of no interest.
func sessionChange(event uint32) string {
	return map[uint32]string{
		windows.WTS_SESSION_LOGON: "logon", windows.WTS_SESSION_LOGOFF: "logoff",
		windows.WTS_CONSOLE_CONNECT: "console connected", windows.WTS_REMOTE_CONNECT: "remote desktop connected",
		windows.WTS_CONSOLE_DISCONNECT: "console disconnected", windows.WTS_REMOTE_DISCONNECT: "remote desktop disconnected",
		windows.WTS_SESSION_LOCK: "lock", windows.WTS_SESSION_UNLOCK: "unlock",
	}[event]
}

// writeEventLog records the error that ended the node in the Application event log.
func writeEventLog(cause error) {
	if events, err := eventlog.Open(serviceName); err == nil {
		_ = events.Error(1, fault.Format(cause))
		_ = events.Close()
	}
}

// isTransientOSError treats every Windows error code as transient. Even "access denied" may last
// only as long as a scanner has a file open.
func isTransientOSError(err error) bool {
	const firstUnixErrno = 1 << 29 // package syscall numbers its Unix-style errors from here
	code, ok := errors.AsType[windows.Errno](err)
	return ok && code < firstUnixErrno
}
