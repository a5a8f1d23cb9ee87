package monitor

import (
	"context"
	"errors"
	"net/http"
	"sync"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/api/warren/fleet/v1/fleetv1connect"
	"warren/fleet"
	"warren/node/fault"
)

const (
	// askEvery is how often the program is asked what it finds wrong.
	askEvery = 10 * time.Second
	// readyTime is how long a request waits for a program that is starting.
	readyTime = 10 * time.Second
)

// telemetry is the way to the program while it comes and goes.
type telemetry struct {
	roster func() *fleet.Roster
	// wake asks that the program be told the roster.
	wake chan struct{}

	mu      sync.Mutex
	state   programState
	changed chan struct{} // closed when state is another
}

// programState is how the program is. The zero value is that it starts.
type programState struct {
	way      http.RoundTripper
	told     *fleet.Roster
	problems []string
	ended    error
}

func (t *telemetry) now() (programState, <-chan struct{}) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.state, t.changed
}

func (t *telemetry) set(s programState) {
	t.mu.Lock()
	defer t.mu.Unlock()
	close(t.changed)
	t.state, t.changed = s, make(chan struct{})
}

// run runs the program and keeps its roster current, until ctx ends or it fails.
func (t *telemetry) run(ctx context.Context, p program) error {
	t.set(programState{})
	err := p.run(ctx, func(ctx context.Context, way http.RoundTripper) error {
		for {
			roster, wait := t.roster(), askEvery
			if problems, err := apply(ctx, way, roster.Roster); err == nil {
				t.set(programState{way: way, told: roster, problems: problems})
			} else { // it may be reading a long log
				t.set(programState{problems: []string{"the telemetry program does not answer, so this controller raises no alerts"}})
				wait = time.Second
			}
			select {
			case <-ctx.Done():
				return nil
			case <-t.wake:
			case <-time.After(wait):
			}
		}
	})
	t.set(programState{ended: err})
	return err
}

func apply(ctx context.Context, way http.RoundTripper, r *fleetv1.Roster) (problems []string, err error) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	res, err := fleetv1connect.NewRosterServiceClient(&http.Client{Transport: way}, URL).Apply(ctx, r)
	return res.GetProblems(), err
}

// Do sends a request to the program, once that has the current roster.
func (t *telemetry) Do(r *http.Request) (*http.Response, error) {
	unavailable := func(format string, args ...any) error {
		return fault.New(fault.Unavailable, format, args...).Because(notReady)
	}
	late := time.NewTimer(readyTime)
	defer late.Stop()
	for wanted := t.roster(); ; {
		state, changed := t.now()
		switch {
		case state.ended != nil:
			return nil, unavailable("the controller keeps no history: %w", state.ended)
		case state.told == wanted, state.told == t.roster():
			res, err := attempt(state.way, r)
			if errors.Is(err, errInDoubt) {
				return nil, err
			}
			if err != nil {
				return nil, unavailable("the controller's telemetry program does not answer: %w", err)
			}
			return res, nil
		}
		select {
		case <-changed:
		case <-r.Context().Done():
			return nil, r.Context().Err()
		case <-late.C:
			return nil, unavailable("the controller is still loading its history, or its disk cannot be written to")
		}
	}
}
