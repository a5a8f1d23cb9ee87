package polling

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	agentlessv1 "warren/api/warren/agentless/v1"
	"warren/api/warren/agentless/v1/agentlessv1connect"
	"warren/internal/retry"
	"warren/internal/rpc"
	"warren/internal/wake"
	"warren/node/client"
	"warren/node/fault"
)

const (
	// programTimeout is how long the program may take to start, or to accept its work.
	programTimeout = 30 * time.Second
	// idleLinger is how long the program runs on after its last call if it has no sources.
	idleLinger = 3 * time.Second
	// steadyAfter is how long the program has to run for its earlier failures to be forgotten.
	steadyAfter = time.Minute
	// brokenAfterFailures is the number of failures in a row from which the program counts as broken.
	brokenAfterFailures = 2
	// callsAtOnce bounds the one-off calls.
	callsAtOnce = 32
)

type program = agentlessv1connect.ProgramServiceClient

// runner runs the poller program while there are tasks or one-off calls.
type runner struct {
	// start is embedded.Program.Run.
	start func(context.Context, func(context.Context, http.RoundTripper) error) error
	// report takes the program's reports, and onBrokenChange is called when the result of broken
	// may have changed.
	report         func(context.Context, *agentlessv1.Report)
	onBrokenChange func()
	log            *slog.Logger
	// changed fires when runnerState changes.
	changed wake.Signal

	mu sync.Mutex
	runnerState
}

type runnerState struct {
	// work is what the program should have, and accepted what the running program has accepted.
	work, accepted *agentlessv1.Work
	// program is nil while none runs.
	program program
	// calls counts the calls of withProgram that are under way.
	calls int
	// failures counts the failures in a row. failure is the last, and is nil again once a program
	// has accepted its work.
	failures int
	failure  error
}

func (s runnerState) needed() bool { return len(s.work.GetTasks()) > 0 || s.calls > 0 }

func (r *runner) update(change func(*runnerState)) {
	r.mu.Lock()
	change(&r.runnerState)
	r.mu.Unlock()
	r.changed.Raise()
}

func (r *runner) state() runnerState {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.runnerState
}

// await blocks until wanted is true of the state, and returns that state.
func (r *runner) await(ctx context.Context, wanted func(runnerState) bool) (runnerState, error) {
	for {
		changed := r.changed.Watch()
		if s := r.state(); wanted(s) {
			return s, nil
		}
		select {
		case <-ctx.Done():
			return runnerState{}, ctx.Err()
		case <-changed:
		}
	}
}

// broken returns why the program keeps failing, or nil.
func (r *runner) broken() error {
	if s := r.state(); s.failures >= brokenAfterFailures {
		return s.failure
	}
	return nil
}

// apply replaces the work, and returns when no program runs with earlier work.
func (r *runner) apply(ctx context.Context, work *agentlessv1.Work) {
	r.update(func(s *runnerState) { s.work = work })
	_, _ = r.await(ctx, func(s runnerState) bool { return s.program == nil || s.accepted == work }) // fails only when ctx ends
}

// run starts the program whenever it is needed, with back-off after failures, until ctx ends.
func (r *runner) run(ctx context.Context) {
	backoff := retry.Backoff{First: 500 * time.Millisecond, Max: 30 * time.Second}
	for {
		if _, err := r.await(ctx, runnerState.needed); err != nil {
			return
		}
		began := time.Now()
		err := r.start(ctx, r.drive)
		if ctx.Err() != nil {
			return
		}
		if err == nil || time.Since(began) >= steadyAfter {
			backoff.Reset()
			r.update(func(s *runnerState) { s.failures = 0 })
		}
		if err == nil {
			r.update(func(s *runnerState) {
				s.program = nil
				s.accepted = nil
			})
			continue
		}
		r.log.Warn("the poller program failed and starts again", "err", err)
		r.update(func(s *runnerState) {
			s.program = nil
			s.accepted = nil
			s.failure = err
			s.failures++
		})
		r.onBrokenChange()
		backoff.Wait(ctx)
		r.update(func(s *runnerState) {
			if !s.needed() {
				s.failures = 0
				s.failure = nil
			}
		})
	}
}

// drive gives a running program its work and takes its reports, until it is not needed.
func (r *runner) drive(ctx context.Context, transport http.RoundTripper) error {
	c := agentlessv1connect.NewProgramServiceClient(rpc.Client(&http.Client{Transport: transport}, "http://poller", client.Options()...))
	running, stop := context.WithCancel(ctx)
	defer stop()
	g, running := errgroup.WithContext(running)
	listening := make(chan struct{})
	g.Go(func() error { return r.receiveReports(running, c, listening) })
	g.Go(func() error {
		select {
		case <-running.Done():
			return nil
		case <-time.After(programTimeout):
			return errors.New("the poller program does not answer")
		case <-listening:
		}
		err := r.sendWork(running, c)
		if err == nil {
			stop()
		}
		return err
	})
	err := g.Wait()
	// If the program has died, ctx ends soon, and r.start returns the program's own error, which
	// says more than the broken connection.
	if err != nil && !retry.Pause(ctx, time.Second) {
		return nil
	}
	return err
}

// receiveReports passes the program's reports on until ctx ends or the stream breaks. It closes
// listening after the first message, which only shows that the program is up.
func (r *runner) receiveReports(ctx context.Context, c program, listening chan<- struct{}) error {
	stream, err := rpc.Open(c.Reports(ctx, &agentlessv1.ReportsRequest{}))
	if err == nil {
		defer stream.Close()
		if stream.Receive() {
			close(listening)
			for stream.Receive() {
				r.report(ctx, stream.Msg())
			}
		}
		err = stream.Err()
	}
	switch {
	case ctx.Err() != nil:
		return nil
	case err == nil:
		return errors.New("the poller program has stopped reporting")
	}
	return fmt.Errorf("the poller program does not report: %w", err)
}

// sendWork gives the program its work whenever that changes. It returns nil when ctx ends, or when
// the program has not been needed for idleLinger.
func (r *runner) sendWork(ctx context.Context, c program) error {
	r.update(func(s *runnerState) { s.program = c })
	for {
		changed := r.changed.Watch()
		state := r.state()
		if state.accepted != state.work {
			callCtx, cancel := context.WithTimeout(ctx, programTimeout)
			_, err := c.Apply(callCtx, state.work)
			cancel()
			if err != nil {
				return fmt.Errorf("the poller program does not take its sources: %w", err)
			}
			r.update(func(s *runnerState) {
				s.accepted = state.work
				s.failure = nil
			})
			if state.failure != nil || state.accepted == nil { // a program that starts may have been missing
				r.onBrokenChange()
			}
			continue
		}
		var idle <-chan time.Time
		if !state.needed() {
			idle = time.After(idleLinger)
		}
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
		case <-idle:
			r.update(func(s *runnerState) {
				state = *s
				if !s.needed() {
					s.accepted = nil // so that no call begins
				}
			})
			if !state.needed() {
				return nil
			}
		}
	}
}

// withProgram starts the poller program if need be, and keeps it running while use calls it.
func withProgram[T any](ctx context.Context, r *runner, use func(program) (*T, error)) (*T, error) {
	var calls int
	r.update(func(s *runnerState) {
		s.calls++
		calls = s.calls
	})
	defer r.update(func(s *runnerState) { s.calls-- })
	if calls > callsAtOnce {
		return nil, fault.New(fault.Unavailable, "the poller is busy with %d other requests", callsAtOnce).Try("again in a moment")
	}
	s, err := r.await(ctx, func(s runnerState) bool { return s.accepted != nil || s.failure != nil })
	if err != nil {
		return nil, err
	}
	if s.failure != nil {
		return nil, programFault(s.failure)
	}
	return use(s.program)
}

func programFault(err error) *fault.Error {
	return fault.New(fault.Unavailable, "%s", fault.Of(err).Message).Try("warren doctor on the poller")
}
