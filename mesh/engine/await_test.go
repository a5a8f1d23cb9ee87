package engine

import (
	"context"
	"errors"
	"testing"

	"tailscale.com/net/netmon"
	"tailscale.com/types/logger"
	"tailscale.com/util/eventbus"
)

func TestAwaitOutlastsAdaptersThatCannotBeListed(t *testing.T) {
	early, failures := errors.New("not yet"), 2
	watch := func(bus *eventbus.Bus, logf logger.Logf) (*netmon.Monitor, error) {
		if failures--; failures >= 0 {
			return nil, early
		}
		return netmon.New(bus, logf)
	}
	opts := Options{Loopback: true, WireGuard: random32(), Disco: random32()}
	var told []error
	e, err := openWithRetry(t.Context(), opts, watch, func(err error) { told = append(told, err) })
	if err == nil {
		e.Close()
	}
	// Another test may take the free port first.
	if err != nil && !errors.Is(err, ErrPortTaken) || failures >= 0 || len(told) != 1 || !errors.Is(told[0], early) {
		t.Errorf("got %v with %d failures to come, after word of %v", err, failures, told)
	}

	failures = 1000
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	if _, err := openWithRetry(ctx, opts, watch, func(error) { stop() }); !errors.Is(err, context.Canceled) {
		t.Errorf("stopped while it waits: %v", err)
	}
}
