package monitoring

import (
	"context"
	"net"
	"net/http"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/time/rate"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/api/warren/fleet/v1/fleetv1connect"
	"warren/consensus/trust"
	"warren/fleet/metrics"
	"warren/internal/rpc"
	"warren/node/fault"
	"warren/node/peertls"
)

const (
	// liveSilence is how long a device may send no frame. It is long, because people
	// watch the machines that are overloaded.
	liveSilence = 15 * time.Second
	// What is taken from a device: bytes in a frame, and frames in a second.
	maxLiveFrame = 1 << 20
	maxLiveRate  = 5
)

// liveService brings a device's live view to pages and verbs.
type liveService struct{ monitor *monitor }

// Watch implements LiveService.
func (s liveService) Watch(ctx context.Context, req *fleetv1.LiveRequest, out fleetv1connect.LiveServiceWatchServerStream) error {
	if n := req.GetProcesses(); n > metrics.MaxProcesses {
		return fault.New(fault.Invalid, "a live view cannot list %d processes", n).Try("%d or fewer", metrics.MaxProcesses)
	}
	m := s.monitor
	_, key, err := m.caller.Person(ctx)
	if err != nil {
		return err
	}
	d, err := m.devices.Live(req.GetDevice())
	if err != nil {
		return err
	}
	if err := hasLiveView(d); err != nil {
		return err
	}
	claim, options := liveClaim(m.machine.ID, d.ID)
	if req.Proof, err = key.Sign(nil, claim, options); err != nil {
		return err
	}
	send := func(f *fleetv1.LiveFrame) error {
		f.Device, f.Time = d.Name, time.Now().UnixMilli()
		return out.Send(f)
	}
	if d.ID == m.machine.ID {
		return newLiveSource(m.machine.View, m.machine.Plan).serve(ctx, m.machine.ID, req, send)
	}
	return m.watchLive(ctx, d, req, send)
}

// watchLive follows another machine for as long as the technician of ctx may.
func (m *monitor) watchLive(ctx context.Context, d trust.Device, req *fleetv1.LiveRequest, send func(*fleetv1.LiveFrame) error) error {
	if _, err := m.peers.ReachOnline(ctx, d); err != nil {
		return err
	}
	dial := func(ctx context.Context) (net.Conn, error) { return m.peers.Dial(ctx, d) }
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return m.peers.Lapse(ctx, d) })
	g.Go(func() error { return relayLive(ctx, dial, d.Name, req, send) })
	return g.Wait()
}

// relayLive passes on the frames from a peer port. It always returns why they ended.
func relayLive(ctx context.Context, dial func(context.Context) (net.Conn, error), name string, req *fleetv1.LiveRequest, send func(*fleetv1.LiveFrame) error) error {
	t := peertls.Transport(dial)
	defer t.CloseIdleConnections()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	silence := time.AfterFunc(liveSilence, func() {
		cancel(fault.New(fault.Unavailable, "device %q does not answer", name).Try("warren ping %s", name).Says(fault.DeviceSilent, name))
	})
	defer silence.Stop()
	device := fleetv1connect.NewLiveServiceClient(rpc.Client(&http.Client{Transport: t}, "http://peer", rpc.ReadLimit(maxLiveFrame)))
	frames, err := rpc.Open(device.Watch(ctx, req))
	if err != nil {
		return liveEnded(ctx, name, err)
	}
	defer frames.Close()
	for pace := rate.NewLimiter(maxLiveRate, 1); pace.Wait(ctx) == nil && frames.Receive(); {
		silence.Stop() // a slow viewer is not the device's fault
		if err := send(frames.Msg()); err != nil {
			cancel(nil) // else Close reads on
			return err
		}
		silence.Reset(liveSilence)
	}
	return liveEnded(ctx, name, frames.Err())
}

func liveEnded(ctx context.Context, name string, err error) error {
	switch {
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case rpc.IsRemote(err):
		return fault.FromWire(err)
	}
	return fault.New(fault.Unavailable, "the connection to %q was lost", name).Try("warren ping %s", name).Says(fault.ConnectionLost)
}
