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
	// idleLinger is how long a program without sources keeps running after its last call.
	idleLinger = 3 * time.Second
	// failureResetAfter is how long the program has to run for its earlier failures to be forgotten.
	failureResetAfter = time.Minute
	// brokenAfterFailures is the number of failures in a row from which the program counts as broken.
	brokenAfterFailures = 2
	// maxConcurrentCalls limits how many calls of withProgram are under way at a time.
	maxConcurrentCalls = 32
)

type programClient = agentlessv1connect.ProgramServiceClient

// runner keeps the poller program running as a child process, as long as there are sources to poll
// or calls of withProgram.
type runner struct {
	// runProgram is embedded.Program.Run. It starts the program, and calls the given function with
	// a connection to it.
	runProgram func(context.Context, func(context.Context, http.RoundTripper) error) error
	// onReport is called with each report of the program. onBrokenChange is called when the result
	// of brokenErr may have changed.
	onReport       func(context.Context, *agentlessv1.Report)
	onBrokenChange func()
	log            *slog.Logger
	// changed fires when runnerState changes.
	changed wake.Signal

	mu sync.Mutex
	runnerState
}

type runnerState struct {
	// wantedWork has the sources that the program should have. acceptedWork is the last work that
	// the running program has accepted, and nil if it is not ready for calls.
	wantedWork, acceptedWork *agentlessv1.Work
	// program is nil while the program is not running.
	program programClient
	// activeCalls counts the calls of withProgram that are under way.
	activeCalls int
	// failures counts the failures in a row. lastErr is the last failure, and becomes nil again
	// once a program has accepted its work.
	failures int
	lastErr  error
}

func (s runnerState) needsProgram() bool {
	return len(s.wantedWork.GetTasks()) > 0 || s.activeCalls > 0
}

func (r *runner) updateState(change func(*runnerState)) {
	r.mu.Lock()
	change(&r.runnerState)
	r.mu.Unlock()
	r.changed.Raise()
}

func (r *runner) currentState() runnerState {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.runnerState
}

// awaitState blocks until the state meets a condition, and returns that state.
func (r *runner) awaitState(ctx context.Context, condition func(runnerState) bool) (runnerState, error) {
	for {
		changed := r.changed.Watch()
		if s := r.currentState(); condition(s) {
			return s, nil
		}
		select {
		case <-ctx.Done():
			return runnerState{}, ctx.Err()
		case <-changed:
		}
	}
}

// brokenErr returns why the program keeps failing, or nil.
func (r *runner) brokenErr() error {
	if s := r.currentState(); s.failures >= brokenAfterFailures {
		return s.lastErr
	}
	return nil
}

// setWork replaces the wanted work. It returns once the program has accepted the new work, or is
// not running.
func (r *runner) setWork(ctx context.Context, work *agentlessv1.Work) {
	r.updateState(func(s *runnerState) { s.wantedWork = work })
	_, _ = r.awaitState(ctx, func(s runnerState) bool { return s.program == nil || s.acceptedWork == work }) // fails only when ctx ends
}

// run starts the program whenever it is needed, with back-off after failures, until ctx ends.
func (r *runner) run(ctx context.Context) {
	backoff := retry.Backoff{First: 500 * time.Millisecond, Max: 30 * time.Second}
	for {
		if _, err := r.awaitState(ctx, runnerState.needsProgram); err != nil {
			return
		}

		startedAt := time.Now()
		err := r.runProgram(ctx, r.superviseProgram)
		if ctx.Err() != nil {
			return
		}

		if err == nil || time.Since(startedAt) >= failureResetAfter {
			backoff.Reset()
			r.updateState(func(s *runnerState) { s.failures = 0 })
		}

		if err == nil {
			r.updateState(func(s *runnerState) {
				s.program = nil
				s.acceptedWork = nil
			})
			continue
		}

		r.log.Warn("the poller program failed and starts again", "err", err)
		r.updateState(func(s *runnerState) {
			s.program = nil
			s.acceptedWork = nil
			s.lastErr = err
			s.failures++
		})
		r.onBrokenChange()

		backoff.Wait(ctx)
		// Forget the failures if nothing needs the program any more.
		r.updateState(func(s *runnerState) {
			if !s.needsProgram() {
				s.failures = 0
				s.lastErr = nil
			}
		})
	}
}

// superviseProgram gives a running program its work and receives its reports, until the program
// fails or is no longer needed.
func (r *runner) superviseProgram(ctx context.Context, transport http.RoundTripper) error {
	c := agentlessv1connect.NewProgramServiceClient(rpc.Client(&http.Client{Transport: transport}, "http://poller", client.Options()...))
	groupCtx, stop := context.WithCancel(ctx)
	defer stop()
	g, groupCtx := errgroup.WithContext(groupCtx)

	listening := make(chan struct{})
	g.Go(func() error { return r.receiveReports(groupCtx, c, listening) })
	g.Go(func() error {
		select {
		case <-groupCtx.Done():
			return nil
		case <-time.After(programTimeout):
			return errors.New("the poller program does not answer")
		case <-listening:
		}
		err := r.sendWork(groupCtx, c)
		if err == nil {
			stop()
		}
		return err
	})

	err := g.Wait()
	// If the program has died, ctx ends soon. Return nil in that case, so that runProgram returns
	// the program's own error, which says more than the broken connection.
	if err != nil && !retry.Pause(ctx, time.Second) {
		return nil
	}
	return err
}

// receiveReports passes the program's reports on until ctx ends or the stream breaks. It closes
// listening after the first message, which only shows that the program is up.
func (r *runner) receiveReports(ctx context.Context, c programClient, listening chan<- struct{}) error {
	stream, err := rpc.Open(c.Reports(ctx, &agentlessv1.ReportsRequest{}))
	if err == nil {
		defer stream.Close()
		if stream.Receive() {
			close(listening)
			for stream.Receive() {
				r.onReport(ctx, stream.Msg())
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
func (r *runner) sendWork(ctx context.Context, c programClient) error {
	r.updateState(func(s *runnerState) { s.program = c })
	for {
		changed := r.changed.Watch()
		state := r.currentState()

		if state.acceptedWork != state.wantedWork {
			callCtx, cancel := context.WithTimeout(ctx, programTimeout)
			_, err := c.Apply(callCtx, state.wantedWork)
			cancel()
			if err != nil {
				return fmt.Errorf("the poller program does not take its sources: %w", err)
			}
			r.updateState(func(s *runnerState) {
				s.acceptedWork = state.wantedWork
				s.lastErr = nil
			})
			// Until this start, the program may have counted as broken or missing.
			if state.lastErr != nil || state.acceptedWork == nil {
				r.onBrokenChange()
			}
			continue
		}

		var idle <-chan time.Time
		if !state.needsProgram() {
			idle = time.After(idleLinger)
		}
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
		// Check again under the lock, since a call may have begun just as the timer fired.
		case <-idle:
			r.updateState(func(s *runnerState) {
				state = *s
				if !s.needsProgram() {
					s.acceptedWork = nil // keeps withProgram from starting a call
				}
			})
			if !state.needsProgram() {
				return nil
			}
		}
	}
}

// withProgram starts the poller program if need be, and keeps it running while use calls it.
func withProgram[T any](ctx context.Context, r *runner, use func(programClient) (*T, error)) (*T, error) {
	var calls int
	r.updateState(func(s *runnerState) {
		s.activeCalls++
		calls = s.activeCalls
	})
	defer r.updateState(func(s *runnerState) { s.activeCalls-- })
	if calls > maxConcurrentCalls {
		return nil, fault.New(fault.Unavailable, "the poller is busy with %d other requests", maxConcurrentCalls).Try("again in a moment").Says(fault.TooManyRequests)
	}

	s, err := r.awaitState(ctx, func(s runnerState) bool { return s.acceptedWork != nil || s.lastErr != nil })
	if err != nil {
		return nil, err
	}
	if s.lastErr != nil {
		return nil, programFault(s.lastErr)
	}
	return use(s.program)
}

func programFault(err error) *fault.Error {
	return fault.New(fault.Unavailable, "%s", fault.Of(err).Message).Try("warren doctor on the poller")
}
