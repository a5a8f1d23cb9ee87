package node

import (
	"context"
	"fmt"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"warren/internal/disk"
	"warren/internal/retry"
	"warren/internal/rpc"
	"warren/node/fault"
	"warren/node/host"
	"warren/node/problem"
	"warren/node/view"
	"warren/session/detach"
)

// A node whose state folder takes no changes goes on with what is there: it is
// now that somebody has to get in.

// patientStorage is a View's storage that is asked again where the folder takes
// nothing.
type patientStorage struct{ view.Folder }

// Store implements view.Storage.
func (s patientStorage) Store(data []byte) error { return laterIfUnwritable(s.Folder.Store(data)) }

// StoreTail implements view.Folder.
func (s patientStorage) StoreTail(data []byte) error {
	return laterIfUnwritable(s.Folder.StoreTail(data))
}

func laterIfUnwritable(err error) error {
	if disk.Unwritable(err) {
		return fmt.Errorf("%w: %w", view.ErrLater, err)
	}
	return err
}

// thawEvery is how often a node that started with a folder that took no changes
// looks whether it does now.
const thawEvery = 5 * time.Second

// followMount lets a service write to its folder as soon as the system can.
func (d *daemon) followMount(ctx context.Context) error {
	for {
		ok, err := detach.Writable(string(d.cfg.Dir))
		if err != nil {
			d.log.Error("state folder may stay read-only until this node is restarted", "err", err)
		}
		if ok || err != nil {
			return nil
		}
		if !retry.Pause(ctx, thawEvery) {
			return nil
		}
	}
}

// memberPort sends members to the next controller until this one has its log. One
// that refused their connections would leave them in doubt of what became of
// their changes.
type memberPort struct{ behind atomic.Pointer[http.Server] }

func (p *memberPort) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if s := p.behind.Load(); s != nil {
		s.Handler.ServeHTTP(w, r)
		return
	}
	err := fault.New(fault.Unavailable, "no controller leads at the moment, and this one's folder cannot be written to").
		Try("make it writable").Because("no-leader")
	rpc.WriteError(w, r, fault.Wire(err))
}

// awaitLog returns when the log is open, or ctx ends. Until then this controller
// follows the others as a device does.
func (m *member) awaitLog(ctx context.Context) {
	ctx, stop := context.WithCancel(ctx)
	var following sync.WaitGroup
	defer following.Wait()
	defer stop()
	following.Go(func() { _ = m.follower.run(ctx) })
	// A log that turns out to be damaged does not end the node either.
	keepRunning(ctx, host.Part{Name: "controller", Run: m.thaw}, m.wrong, m.log)
}

func (m *member) thaw(ctx context.Context) error {
	for {
		if !retry.Pause(ctx, thawEvery) {
			return nil
		}
		err := m.openReplica()
		if err == nil {
			m.wrong.Resolve(problem.ControllerIdle, problem.Here)
			m.log.Info("controller has its log again: its folder takes changes")
			return nil
		}
		if !disk.Unwritable(err) {
			return err
		}
	}
}

// idle is a controller that could not open its log for writing.
func idle() problem.Problem {
	return problem.Problem{
		Code: problem.ControllerIdle, Severity: problem.Critical, Target: problem.Here,
		Summary: "this controller cannot vote, because its folder could not be written to when it started",
		Hint:    "make the folder writable; the controller then continues by itself",
	}
}
