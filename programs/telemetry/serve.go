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

// part is what the history, the store, the notifier and the alert engine have in common.
type part interface {
	Apply(*fleet.Roster)
	Run(context.Context) error
	Problems() []string
}

// serve creates the parts, serves their APIs on listener, and runs them until ctx ends or one of
// them fails. peers is the client that reaches other controllers.
func serve(ctx context.Context, listener net.Listener, dir string, peers *http.Client, log *slog.Logger) (err error) {
	series, err := store.Open(store.Config{Dir: filepath.Join(dir, "series"), Peers: peers, Log: log})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, series.Close()) }()

	queryEngine := query.NewEngine()
	notifier, err := notify.New(notify.Config{Dir: filepath.Join(dir, "notify"), Peers: peers, Log: log})
	if err != nil {
		return err
	}
	alerts, err := alert.New(alert.Config{
		Dir: filepath.Join(dir, "alerts"), Query: queryEngine, Storage: series, TakesSamples: series.TakesSamples,
		PrimaryFails: series.PrimaryFails, Notify: notifier.Notify, Peers: peers, Log: log,
	})
	if err != nil {
		return err
	}
	machineHistory := history.New(history.Config{Dir: filepath.Join(dir, "history"), Engine: alerts, Peers: peers, Log: log})

	// The alert engine comes last: a roster triggers an evaluation, for which the store must have
	// written warren_up and the notifier must know its receivers.
	parts := []part{machineHistory, series, notifier, alerts}

	var registerDigest atomic.Pointer[fleetv1.RegisterDigest]
	applyRegister := func(d *fleetv1.RegisterDigest) {
		registerDigest.Store(d)
		alerts.ApplyRegister(d)
	}

	deskClient := func(controller string) summary.Desk {
		return deskv1connect.NewTicketStoreServiceClient(rpc.Client(peers, "http://"+controller))
	}

	mux := http.NewServeMux()
	compressLarge := rpc.CompressFrom(16 << 10)
	mux.Handle(rpc.Service(fleetv1connect.RegisterRosterServiceHandler).Handler(&rosterService{parts: parts, applyRegister: applyRegister}, compressLarge))
	mux.Handle(rpc.Service(fleetv1connect.RegisterDeliveryServiceHandler).Handler(alerts.ObserveDeliveries(series), compressLarge))
	mux.Handle(rpc.Service(fleetv1connect.RegisterAlertServiceHandler).Handler(alerts, compressLarge))
	mux.Handle(rpc.Service(fleetv1connect.RegisterSummaryServiceHandler).Handler(summary.Service{History: machineHistory, Register: registerDigest.Load, Desk: deskClient}, compressLarge))
	machineHistory.Register(mux)
	mux.Handle(rpc.Service(fleetv1connect.RegisterThresholdServiceHandler).Handler(alerts.Thresholds(), compressLarge))
	alerts.Register(mux)
	alerts.RegisterPrometheus(mux)
	notifier.Register(mux)
	series.Register(mux)
	query.Register(mux, series, queryEngine)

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
