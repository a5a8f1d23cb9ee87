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
	// applyTime is how long the program may take to start, or to take its work.
	applyTime = 30 * time.Second
	// linger is how long the program outlasts its last call where it has no sources.
	linger = 3 * time.Second
	// steady is how long the program has to run for its earlier failures to be forgotten.
	steady = time.Minute
	// failing is the number of failures in a row from which the program counts as broken.
	failing = 2
	// callsAtOnce bounds the one-off calls.
	callsAtOnce = 32
)

type program = agentlessv1connect.ProgramServiceClient

// runner runs the poller program while there are tasks or one-off calls.
type runner struct {
	// start is embedded.Program.Run.
	start func(context.Context, func(context.Context, http.RoundTripper) error) error
	// report takes what the program finds, and broke is told when broken may have changed.
	report func(context.Context, *agentlessv1.Report)
	broke  func()
	log    *slog.Logger
	// changed fires when runnerState changes.
	changed wake.Signal

	mu sync.Mutex
	runnerState
}

type runnerState struct {
	// work is what the program should have, and told what the running one has accepted.
	work, told *agentlessv1.Work
	// program is nil while none runs.
	program program
	calls   int
	// failures are those in a row, and failure is the last; nil again once a program has its work.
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

func (r *runner) now() runnerState {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.runnerState
}

// await gives the state once it is as wanted.
func (r *runner) await(ctx context.Context, wanted func(runnerState) bool) (runnerState, error) {
	for {
		changed := r.changed.Watch()
		if s := r.now(); wanted(s) {
			return s, nil
		}
		select {
		case <-ctx.Done():
			return runnerState{}, ctx.Err()
		case <-changed:
		}
	}
}

// broken is why the program keeps failing, or nil.
func (r *runner) broken() error {
	if s := r.now(); s.failures >= failing {
		return s.failure
	}
	return nil
}

// apply replaces the work, and returns when no program works from an earlier one.
func (r *runner) apply(ctx context.Context, work *agentlessv1.Work) {
	r.update(func(s *runnerState) { s.work = work })
	_, _ = r.await(ctx, func(s runnerState) bool { return s.program == nil || s.told == work }) // fails only at the end
}

// run returns when ctx ends.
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
		if err == nil || time.Since(began) >= steady {
			backoff.Reset()
			r.update(func(s *runnerState) { s.failures = 0 })
		}
		if err == nil {
			r.update(func(s *runnerState) { s.program, s.told = nil, nil })
			continue
		}
		r.log.Warn("the poller program failed and starts again", "err", err)
		r.update(func(s *runnerState) {
			s.program = nil
			s.told = nil
			s.failure = err
			s.failures++
		})
		r.broke()
		backoff.Wait(ctx)
		r.update(func(s *runnerState) {
			if !s.needed() {
				s.failures, s.failure = 0, nil
			}
		})
	}
}

// drive gives a running program its work and takes its reports, until it is not needed.
func (r *runner) drive(ctx context.Context, way http.RoundTripper) error {
	c := agentlessv1connect.NewProgramServiceClient(rpc.Client(&http.Client{Transport: way}, "http://poller", client.Options()...))
	running, stop := context.WithCancel(ctx)
	defer stop()
	g, running := errgroup.WithContext(running)
	listening := make(chan struct{})
	g.Go(func() error { return r.listen(running, c, listening) })
	g.Go(func() error {
		select {
		case <-running.Done():
			return nil
		case <-time.After(applyTime):
			return errors.New("the poller program does not answer")
		case <-listening:
		}
		err := r.tell(running, c)
		if err == nil {
			stop()
		}
		return err
	})
	err := g.Wait()
	// Where the program has died, its own last words say more than the broken connection.
	if err != nil && !retry.Pause(ctx, time.Second) {
		return nil
	}
	return err
}

func (r *runner) listen(ctx context.Context, c program, listening chan<- struct{}) error {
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

func (r *runner) tell(ctx context.Context, c program) error {
	r.update(func(s *runnerState) { s.program = c })
	for {
		changed, now := r.changed.Watch(), r.now()
		if now.told != now.work {
			call, cancel := context.WithTimeout(ctx, applyTime)
			_, err := c.Apply(call, now.work)
			cancel()
			if err != nil {
				return fmt.Errorf("the poller program does not take its sources: %w", err)
			}
			r.update(func(s *runnerState) { s.told, s.failure = now.work, nil })
			if now.failure != nil {
				r.broke()
			}
			continue
		}
		var idle <-chan time.Time
		if !now.needed() {
			idle = time.After(linger)
		}
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
		case <-idle:
			r.update(func(s *runnerState) {
				now = *s
				if !s.needed() {
					s.told = nil // so that no call begins
				}
			})
			if !now.needed() {
				return nil
			}
		}
	}
}

// call runs the program for as long as use takes.
func call[T any](ctx context.Context, r *runner, use func(program) (*T, error)) (*T, error) {
	var calls int
	r.update(func(s *runnerState) {
		s.calls++
		calls = s.calls
	})
	defer r.update(func(s *runnerState) { s.calls-- })
	if calls > callsAtOnce {
		return nil, fault.New(fault.Unavailable, "the poller is busy with %d other requests", callsAtOnce).Try("again in a moment")
	}
	s, err := r.await(ctx, func(s runnerState) bool { return s.told != nil || s.failure != nil })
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
