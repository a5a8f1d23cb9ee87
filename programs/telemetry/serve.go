package main

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"path/filepath"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"warren/api/warren/desk/v1/deskv1connect"
	fleetv1 "warren/api/warren/fleet/v1"
	"warren/api/warren/fleet/v1/fleetv1connect"
	"warren/fleet"
	"warren/internal/child"
	"warren/internal/rpc"
	"warren/programs/telemetry/alert"
	"warren/programs/telemetry/history"
	"warren/programs/telemetry/notify"
	"warren/programs/telemetry/query"
	"warren/programs/telemetry/store"
	"warren/programs/telemetry/summary"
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
		PrimaryFails: series.PrimaryFails, Notify: notifier.Notify, Peers: peers, Log: log,
	})
	if err != nil {
		return err
	}
	past := history.New(history.Config{Dir: filepath.Join(dir, "history"), Engine: alerts, Peers: peers, Log: log})
	// A roster sets off an evaluation, which needs its warren_up and its receivers.
	parts := []part{past, series, notifier, alerts}

	var digest atomic.Pointer[fleetv1.RegisterDigest]
	applyRegister := func(d *fleetv1.RegisterDigest) {
		digest.Store(d)
		alerts.ApplyRegister(d)
	}

	deskOf := func(controller string) summary.Desk {
		return deskv1connect.NewTicketStoreServiceClient(rpc.Client(peers, "http://"+controller))
	}

	mux := http.NewServeMux()
	small := rpc.CompressFrom(16 << 10)
	mux.Handle(rpc.Service(fleetv1connect.RegisterRosterServiceHandler).Handler(&rosterService{parts: parts, register: applyRegister}, small))
	mux.Handle(rpc.Service(fleetv1connect.RegisterDeliveryServiceHandler).Handler(alerts.Listen(series), small))
	mux.Handle(rpc.Service(fleetv1connect.RegisterAlertServiceHandler).Handler(alerts, small))
	mux.Handle(rpc.Service(fleetv1connect.RegisterSummaryServiceHandler).Handler(summary.Service{History: past, Register: digest.Load, Desk: deskOf}, small))
	past.Register(mux)
	mux.Handle(rpc.Service(fleetv1connect.RegisterThresholdServiceHandler).Handler(alerts.Thresholds(), small))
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
