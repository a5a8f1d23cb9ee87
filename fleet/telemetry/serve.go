package main

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"path/filepath"
	"sync"

	"connectrpc.com/connect"
	"golang.org/x/sync/errgroup"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/api/warren/fleet/v1/fleetv1connect"
	"warren/fleet"
	"warren/fleet/telemetry/alert"
	"warren/fleet/telemetry/notify"
	"warren/fleet/telemetry/query"
	"warren/fleet/telemetry/store"
	"warren/internal/child"
)

// part is what the store, the alert engine and the notifier have in common.
type part interface {
	Apply(*fleet.Roster)
	Run(context.Context) error
	Problems() []string
}

// serve runs all parts until ctx ends or one of them fails.
func serve(ctx context.Context, listener net.Listener, dir string, peers *http.Client, log *slog.Logger) (err error) {
	series, err := store.Open(store.Config{Dir: filepath.Join(dir, "series"), Peers: peers, Log: log})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, series.Close()) }()
	engine := query.NewEngine()
	notifier, err := notify.New(notify.Config{Dir: filepath.Join(dir, "notify"), Peers: peers, Log: log})
	if err != nil {
		return err
	}
	alerts, err := alert.New(alert.Config{
		Dir: filepath.Join(dir, "alerts"), Query: engine, Storage: series, TakesSamples: series.TakesSamples,
		Notify: notifier.Notify, Peers: peers, Log: log,
	})
	if err != nil {
		return err
	}
	// A roster sets off an evaluation, which needs its warren_up and its receivers.
	parts := []part{series, notifier, alerts}

	mux, small := http.NewServeMux(), connect.WithCompressMinBytes(16<<10)
	mux.Handle(fleetv1connect.NewRosterServiceHandler(&rosterService{parts: parts}, small))
	mux.Handle(fleetv1connect.NewDeliveryServiceHandler(alerts.Listen(series), small))
	mux.Handle(fleetv1connect.NewAlertServiceHandler(alerts, small))
	alerts.Register(mux)
	alerts.RegisterPrometheus(mux)
	notifier.Register(mux)
	series.Register(mux)
	query.Register(mux, series, engine)

	g, ctx := errgroup.WithContext(ctx)
	for _, p := range parts {
		g.Go(func() error { return p.Run(ctx) })
	}
	g.Go(func() error { return child.Serve(ctx, listener, mux, log) })
	if err := g.Wait(); !errors.Is(err, context.Canceled) {
		return err
	}
	return nil
}

// rosterService gives each roster to all parts, in their order.
type rosterService struct {
	mu        sync.Mutex
	parts     []part
	agentless *fleet.Agentless
}

func (s *rosterService) ApplyAgentless(_ context.Context, m *fleetv1.AgentlessDevices) (*fleetv1.ApplyRosterResponse, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.agentless = fleet.NewAgentless(m)
	return &fleetv1.ApplyRosterResponse{}, nil
}

func (s *rosterService) Apply(_ context.Context, r *fleetv1.Roster) (*fleetv1.ApplyRosterResponse, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	roster, out := fleet.NewRoster(r).With(s.agentless), &fleetv1.ApplyRosterResponse{}
	for _, p := range s.parts {
		p.Apply(roster)
		out.Problems = append(out.Problems, p.Problems()...)
	}
	return out, nil
}
