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

// stopTime is how long a node may take to stop.
const stopTime = 20 * time.Second

// Run is the service: it runs node until that ends, or the service manager ends its
// context. The process has to end when Run returns. The manager then starts it again,
// unless it was asked to stop or can never work (see final).
func Run(ctx context.Context, dir platform.Dir, node Node) error {
	ended := make(chan error, 2)
	go func() { // it ends with the process
		ended <- svc.Run(serviceName, handler(func(requests <-chan svc.ChangeRequest, status chan<- svc.Status) uint32 {
			err := serve(ctx, dir, node, requests, status)
			if err == nil || fault.Of(err).Reason == "no-mesh" {
				return 0
			}
			report(err)
			if !final(err) {
				// To end without a word is the failure that the manager recovers from.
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

// handler is a svc.Handler that gives the service's own exit code.
type handler func(<-chan svc.ChangeRequest, chan<- svc.Status) uint32

func (h handler) Execute(_ []string, requests <-chan svc.ChangeRequest, status chan<- svc.Status) (own bool, code uint32) {
	code = h(requests, status)
	return code != 0, code
}

func serve(ctx context.Context, dir platform.Dir, node Node, requests <-chan svc.ChangeRequest, status chan<- svc.Status) error {
	// Waiting for approval takes as long as people take, and the boot must not wait.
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
	sessions := make(chan struct{}, 1)
	go func() { done <- node(ctx, file, sessions) }() // waited for below, for stopTime at most
	var late <-chan time.Time
	for {
		select {
		case err := <-done:
			if err != nil {
				log.Error("the node ended", "err", fault.Format(err))
			}
			if late != nil {
				return nil
			}
			return err
		case <-late:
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
				case sessions <- struct{}{}:
				default: // the node has yet to look
				}
			case svc.Stop, svc.Shutdown, svc.PreShutdown:
				if late == nil {
					log.Info("was asked to stop")
					status <- svc.Status{State: svc.StopPending, WaitHint: uint32(stopTime.Milliseconds())}
					late = time.After(stopTime)
					stop()
				}
			default:
			}
		}
	}
}

// sessionChange is the word for a WTS event; empty for those of no interest.
func sessionChange(event uint32) string {
	return map[uint32]string{
		windows.WTS_SESSION_LOGON: "logon", windows.WTS_SESSION_LOGOFF: "logoff",
		windows.WTS_CONSOLE_CONNECT: "console connected", windows.WTS_REMOTE_CONNECT: "remote desktop connected",
		windows.WTS_CONSOLE_DISCONNECT: "console disconnected", windows.WTS_REMOTE_DISCONNECT: "remote desktop disconnected",
		windows.WTS_SESSION_LOCK: "lock", windows.WTS_SESSION_UNLOCK: "unlock",
	}[event]
}

// report puts why the node ended into the Application event log.
func report(cause error) {
	if events, err := eventlog.Open(serviceName); err == nil {
		_ = events.Error(1, fault.Format(cause))
		_ = events.Close()
	}
}

// passesHere takes every error of Windows for one that time may cure: even access is
// denied for as long as a scanner holds a file.
func passesHere(err error) bool {
	const invented = 1 << 29 // from here on package syscall numbers those of Unix
	code, ok := errors.AsType[windows.Errno](err)
	return ok && code < invented
}
