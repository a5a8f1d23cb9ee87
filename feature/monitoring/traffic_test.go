package monitoring

import (
	"context"
	"errors"
	"maps"
	"net"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/api/warren/fleet/v1/fleetv1connect"
	"warren/fleet"
	"warren/fleet/metrics"
	"warren/fleet/outbox"
	"warren/internal/rpc"
	"warren/node/controller"
	"warren/node/peertls"
)

// receiver acknowledges everything, and notes in which second readings arrive.
type receiver struct {
	down atomic.Bool

	mu       sync.Mutex
	held     map[uint64]uint64 // by stream
	arrivals map[int64]int
	readings int
}

func newReceiver() *receiver {
	return &receiver{held: map[uint64]uint64{}, arrivals: map[int64]int{}}
}

func (r *receiver) Deliver(_ context.Context, b *fleetv1.Batch) (*fleetv1.Receipt, error) {
	if r.down.Load() {
		return nil, errors.New("connection refused")
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if entries := b.GetEntries(); len(entries) > 0 {
		r.held[b.GetStream()] = entries[len(entries)-1].GetSequence()
		if b.GetLane() == string(fleet.Samples) {
			r.arrivals[time.Now().Unix()]++
			r.readings += len(entries)
		}
	}
	return &fleetv1.Receipt{Sequence: r.held[b.GetStream()]}, nil
}

// runMachine runs a machine's sampler and outbox with the real lanes, until ctx ends.
func runMachine(ctx context.Context, t *testing.T, running *sync.WaitGroup, to ...fleetv1connect.DeliveryServiceClient) *outbox.Outbox {
	feature, _ := Feature(nil, nil, nil)
	cfg := outbox.Config{Dir: t.TempDir()}
	for _, lane := range feature.Lanes {
		cfg.Lanes = append(cfg.Lanes, lane.Lane)
	}
	box := outbox.Open(cfg)
	running.Go(func() { _ = metrics.New(metrics.Config{Outbox: box}).Run(ctx) })
	for _, one := range to {
		running.Go(func() { _ = box.Send(ctx, one) })
	}
	return box
}

// meteredConn counts each write as a TLS record in IPv6 packets, each with its own acknowledgement.
type meteredConn struct {
	net.Conn
	bytes *atomic.Int64
}

func (c meteredConn) count(n int, err error) (int, error) {
	const (
		record  = 22
		headers = 40 + 32
		payload = 1200
	)
	c.bytes.Add(int64(n + record + 2*headers*(1+n/payload)))
	return n, err
}

func (c meteredConn) Read(p []byte) (int, error)  { return c.count(c.Conn.Read(p)) }
func (c meteredConn) Write(p []byte) (int, error) { return c.count(c.Conn.Write(p)) }

func TestReportsToThreeControllersTakeAQuarterOfAKilobyteASecond(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var running sync.WaitGroup
		defer running.Wait()
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		var bytes atomic.Int64
		var to []fleetv1connect.DeliveryServiceClient
		receivers := []*receiver{newReceiver(), newReceiver(), newReceiver()}
		for _, r := range receivers {
			_, handler := rpc.Service(fleetv1connect.RegisterDeliveryServiceHandler).Handler(r, controller.BulkOptions()...)
			pipe, server := peertls.NewPipe(), peertls.Server(handler, nil)
			way := peertls.Transport(func(ctx context.Context) (net.Conn, error) {
				conn, err := pipe.Dial(ctx)
				return meteredConn{conn, &bytes}, err
			})
			defer way.CloseIdleConnections()
			server.HTTP2.SendPingTimeout, way.HTTP2.SendPingTimeout = 0, 0 // pings are the heartbeat's share
			running.Go(func() { _ = peertls.Serve(ctx, server, pipe) })
			to = append(to, fleetv1connect.NewDeliveryServiceClient(rpc.Client(&http.Client{Transport: way}, controller.URL)))
		}
		box := runMachine(ctx, t, &running, to...)
		put := func(lane fleet.Lane, size int) {
			if err := box.Put(lane, make([]byte, size)); err != nil {
				t.Fatal(err)
			}
		}
		put(fleet.Packages, 100)
		put(fleet.Events, 100)
		time.Sleep(time.Minute)
		bytes.Store(0)
		for range 3 {
			put(fleet.Inventory, 4000) // all that the collector allows itself
			time.Sleep(10 * time.Minute)
		}
		rate := bytes.Load() / (30 * 60)
		t.Logf("%d bytes a second", rate)
		receivers[2].mu.Lock()
		defer receivers[2].mu.Unlock()
		if rate > 250 || receivers[2].readings < 31 {
			t.Errorf("%d readings took %d bytes a second", receivers[2].readings, rate)
		}
	})
}

func TestMachinesThatStartTogetherReportAtDifferentMoments(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const machines = 30
		var running sync.WaitGroup
		defer running.Wait()
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		r := newReceiver()
		for range machines {
			runMachine(ctx, t, &running, r)
		}
		expectSpread := func(when string) {
			r.mu.Lock()
			clear(r.arrivals)
			r.mu.Unlock()
			time.Sleep(time.Minute)
			r.mu.Lock()
			defer r.mu.Unlock()
			if counts := slices.Sorted(maps.Values(r.arrivals)); len(counts) == 0 || slices.Max(counts) > machines/3 {
				t.Errorf("%s, the deliveries in each second are %v", when, counts)
			}
		}
		time.Sleep(70 * time.Second)
		expectSpread("after the start")
		r.down.Store(true)
		time.Sleep(3 * time.Minute)
		r.down.Store(false)
		expectSpread("after the controller's return")
	})
}
