package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/api/warren/fleet/v1/fleetv1connect"
	"warren/bench/benchmesh"
	"warren/fleet"
	"warren/fleet/series"
	"warren/internal/rpc"
	"warren/internal/testing/telemetrytest"
)

const (
	warren     = "warren"
	prometheus = "prometheus"
	victoria   = "victoria-metrics"
)

// subject is a running, empty store.
type subject struct {
	*telemetrytest.Server
	name       string
	storage    string // warren's settings
	deliveries fleetv1connect.DeliveryServiceClient
}

func withSubject(ctx context.Context, name, program string, use func(context.Context, *subject) error) error {
	return withPrepared(ctx, name, program, func(string) error { return nil }, use)
}

// withPrepared passes the store's directory to prepare before it starts.
func withPrepared(ctx context.Context, name, program string, prepare func(dir string) error, use func(context.Context, *subject) error) error {
	dir, err := os.MkdirTemp("", "bench-fleet")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	if err := prepare(dir); err != nil {
		return err
	}
	s := &subject{name: name}
	switch name {
	case warren:
		s.Server, err = telemetrytest.Program(ctx, exec.CommandContext(ctx, program), dir)
	case prometheus:
		s.Server, err = telemetrytest.Prometheus(ctx, dir, "")
	case victoria:
		s.Server, err = telemetrytest.VictoriaMetrics(ctx, dir)
	}
	if err != nil {
		return err
	}
	defer s.Kill()
	s.deliveries = fleetv1connect.NewDeliveryServiceClient(rpc.Client(s, s.URL))
	return use(ctx, s)
}

func machine(device int) *fleetv1.Machine {
	return &fleetv1.Machine{
		Id: fmt.Sprintf("%064x", device), Name: fmt.Sprint("pos-", device), Role: "device", Tags: []string{"pos"},
		Site: fmt.Sprint("site-", device%200), Customer: fmt.Sprint("customer-", device%20),
	}
}

// announce gives warren a roster of so many devices.
func (s *subject) announce(ctx context.Context, devices int, presence fleetv1.Presence) error {
	if s.name != warren {
		return nil
	}
	self := machine(0).GetId()
	roster := &fleetv1.Roster{Mesh: "bench", Self: self, Leader: self, Controllers: []string{self}}
	roster.Documents = []*fleetv1.Document{{Kind: fleet.StorageDocument, Body: []byte(s.storage)}}
	for i := range devices {
		m := machine(i)
		m.Presence = presence
		roster.Machines = append(roster.Machines, m)
	}
	_, err := fleetv1connect.NewRosterServiceClient(rpc.Client(s, s.URL)).Apply(ctx, roster)
	return err
}

// simulate makes up readings for some minutes up to last.
func simulate(metrics []series.Metric, last time.Time, minutes int) [][]fleet.Sample {
	readings := make([][]fleet.Sample, minutes)
	for n := range readings {
		at := last.Add(time.Duration(n+1-minutes) * time.Minute)
		readings[n] = make([]fleet.Sample, len(metrics))
		for i, metric := range metrics {
			readings[n][i] = benchmesh.Simulate(metric, at)
		}
	}
	return readings
}

// send delivers a device's readings for some minutes up to last, in one request.
func (s *subject) send(ctx context.Context, device int, metrics []series.Metric, last time.Time, minutes int) error {
	return s.sendReadings(ctx, device, metrics, simulate(metrics, last, minutes), last)
}

// sendReadings is send for readings that simulate has made.
func (s *subject) sendReadings(ctx context.Context, device int, metrics []series.Metric, readings [][]fleet.Sample, last time.Time) error {
	m := machine(device)
	batch := &fleetv1.Batch{Node: m.GetId(), Lane: string(fleet.Samples), Stream: 1}
	var written []telemetrytest.Sample
	for n, reading := range readings {
		at := last.Add(time.Duration(n+1-len(readings)) * time.Minute)
		if s.name == warren {
			batch.Entries = append(batch.Entries, &fleetv1.Entry{
				Sequence: uint64(at.UnixMilli()), AgeMs: uint64(time.Since(at).Milliseconds()), Body: series.Encode(reading),
			})
			continue
		}
		for i, sample := range reading {
			labels := []string{"__name__", sample.Name, "customer", m.GetCustomer(), "device", m.GetName()}
			if sample.LabelValue != "" {
				labels = append(labels, metrics[i].Label, sample.LabelValue)
			}
			labels = append(labels, "node", m.GetId(), "site", m.GetSite(), "tags", ",pos,")
			written = append(written, telemetrytest.Sample{Labels: labels, At: at, Value: sample.Value})
		}
	}
	if s.name != warren {
		return s.Write(ctx, telemetrytest.EncodeWrite(written...))
	}
	_, err := s.deliveries.Deliver(ctx, batch)
	return err
}

// cpu is the CPU time that the store has used. If it has died, the next request
// says so.
func (s *subject) cpu() time.Duration {
	used, _ := benchmesh.ProcessorTime(s.Cmd.Process.Pid)
	return used
}

// peakMB is the most memory that the store has had resident.
func (s *subject) peakMB() float64 {
	_, peak, _ := benchmesh.Resident(s.Cmd.Process.Pid)
	return peak
}
