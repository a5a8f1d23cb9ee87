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

// This file keeps a node running while its state directory cannot be written to. The node continues
// with the stored state, because that is just when a technician needs to get in.

// retryingStorage stores the view, this machine's copy of the mesh's state. If the directory is
// unwritable, it makes the view keep the update in memory and retry later.
type retryingStorage struct{ view.Folder }

// Store implements view.Storage.
func (s retryingStorage) Store(data []byte) error { return laterIfUnwritable(s.Folder.Store(data)) }

// StoreTail implements view.Folder.
func (s retryingStorage) StoreTail(data []byte) error {
	return laterIfUnwritable(s.Folder.StoreTail(data))
}

func laterIfUnwritable(err error) error {
	if disk.Unwritable(err) {
		return fmt.Errorf("%w: %w", view.ErrLater, err)
	}
	return err
}

// writableCheckInterval is how often a node that started with an unwritable state directory checks
// whether it has become writable.
const writableCheckInterval = 5 * time.Second

// followMount remounts the state directory as writable as soon as it is writable for the rest of
// the system. A confined service has private mounts, which would otherwise stay read-only.
func (d *daemon) followMount(ctx context.Context) error {
	for {
		ok, err := detach.Writable(string(d.cfg.Dir))
		if err != nil {
			d.log.Error("state folder may stay read-only until this node is restarted", "err", err)
		}
		if ok || err != nil {
			return nil
		}
		if !retry.Pause(ctx, writableCheckInterval) {
			return nil
		}
	}
}

// memberHandler serves members' requests on a controller. Until the controller has opened its Raft
// log, it responds with an error that sends members to the next controller. Refusing their
// connections instead would leave them unsure whether their changes were applied.
type memberHandler struct{ server atomic.Pointer[http.Server] }

func (h *memberHandler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if s := h.server.Load(); s != nil {
		s.Handler.ServeHTTP(w, r)
		return
	}
	refuseWithoutLog(w, r)
}

// refuseWithoutLog is a function of its own to keep the stacks of members' streams small (see
// api.ControllerService.Attend).
func refuseWithoutLog(w http.ResponseWriter, r *http.Request) {
	err := fault.New(fault.Unavailable, "no controller leads at the moment, and this one's folder cannot be written to").
		Try("make it writable").Because("no-leader")
	rpc.WriteError(w, r, fault.Wire(err))
}

// awaitLog returns when the Raft log is open, or ctx ends. Until then this controller streams
// updates from the other controllers, as an ordinary device does.
func (m *member) awaitLog(ctx context.Context) {
	ctx, stop := context.WithCancel(ctx)
	var following sync.WaitGroup
	defer following.Wait()
	defer stop()

	following.Go(func() { _ = m.follower.run(ctx) })
	// A log that turns out to be damaged does not end the node either.
	keepRunning(ctx, host.Part{Name: "controller", Run: m.openReplicaWhenWritable}, m.reported, m.log)
}

func (m *member) openReplicaWhenWritable(ctx context.Context) error {
	for {
		if !retry.Pause(ctx, writableCheckInterval) {
			return nil
		}

		err := m.openReplica()
		if err == nil {
			m.reported.Resolve(problem.ControllerIdle, problem.Here)
			m.log.Info("controller has its log again: its folder takes changes")
			return nil
		}
		if !disk.Unwritable(err) {
			return err
		}
	}
}

// controllerIdleProblem describes a controller that could not open its Raft log for writing.
func controllerIdleProblem() problem.Problem {
	return problem.Problem{
		Code: problem.ControllerIdle, Severity: problem.Critical, Target: problem.Here,
		Summary: "this controller cannot vote, because its folder could not be written to when it started",
		Hint:    "make the folder writable; the controller then continues by itself",
	}
}
