package node

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sync/errgroup"

	"warren/node/host"
	"warren/node/problem"
)

// TestKeepRunning: an optional part that fails is shown and starts again, later
// each time; what has worked for a while has no problem any more.
func TestKeepRunning(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		var wrong problem.List
		var starts []time.Time
		p := host.Part{Name: "probe", Optional: true, Run: func(ctx context.Context) error {
			if starts = append(starts, time.Now()); len(starts) < 5 {
				return errors.New("no such sensor")
			}
			<-ctx.Done()
			return ctx.Err()
		}}
		ended := make(chan struct{})
		go func() { defer close(ended); keepRunning(ctx, p, &wrong, slog.New(slog.DiscardHandler)) }()

		synctest.Wait()
		if now := wrong.Now("web-1"); len(now) != 1 || now[0].Code != problem.PartFailed || now[0].Target != "probe" {
			t.Fatalf("after its first failure: %v", now)
		}
		time.Sleep(time.Minute)
		synctest.Wait()
		if len(starts) != 5 {
			t.Fatalf("started %d times within a minute", len(starts))
		}
		for i, want := range []time.Duration{time.Second, 2 * time.Second, 4 * time.Second, 8 * time.Second} {
			if got := starts[i+1].Sub(starts[i]); got < want*3/4 || got > want*5/4 {
				t.Errorf("after failure %d it waited %v, want about %v", i+1, got, want)
			}
		}
		time.Sleep(time.Minute)
		synctest.Wait()
		if now := wrong.Now("web-1"); len(now) != 0 {
			t.Errorf("it has worked for a minute, and still: %v", now)
		}
		cancel()
		<-ended
	})
}

// TestKeepRunningWithoutWork: a part without an error has nothing to do here.
func TestKeepRunningWithoutWork(t *testing.T) {
	t.Parallel()
	starts := 0
	keepRunning(t.Context(), host.Part{Name: "probe", Run: func(context.Context) error { starts++; return nil }}, nil, slog.New(slog.DiscardHandler))
	if starts != 1 {
		t.Errorf("started %d times", starts)
	}
}

// Parts end together. One that sees another's listener closed before it hears
// of the end itself has not failed; one that cannot save has.
func TestEndIsNoFailure(t *testing.T) {
	t.Parallel()
	for _, want := range []error{nil, io.ErrShortWrite} {
		ctx, cancel := context.WithCancel(t.Context())
		g, ctx := errgroup.WithContext(ctx)
		(&member{}).startParts(ctx, g, []host.Part{
			{Name: "serves", Run: func(ctx context.Context) error { <-ctx.Done(); return fmt.Errorf("serve: %w", net.ErrClosed) }},
			{Name: "saves", Run: func(ctx context.Context) error { <-ctx.Done(); return want }},
		})
		cancel()
		if err := g.Wait(); !errors.Is(err, want) {
			t.Errorf("the node ended with %v, want %v", err, want)
		}
	}
}
