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
	// frameTimeout is how long a device may take to send its next frame. It is long, because the
	// machines that people watch are often overloaded.
	frameTimeout = 15 * time.Second
	// The limits on a device's stream: the bytes in a frame, and the frames in a second.
	maxLiveFrame = 1 << 20
	maxLiveRate  = 5
)

// liveService runs on the technician's node. It streams a device's live view (its current load and
// processes) to the console and to commands.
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
	device, err := m.devices.Live(req.GetDevice())
	if err != nil {
		return err
	}
	if err := checkHasLiveView(device); err != nil {
		return err
	}

	claim, options := liveClaim(m.machine.ID, device.ID)
	if req.Proof, err = key.Sign(nil, claim, options); err != nil {
		return err
	}

	send := func(f *fleetv1.LiveFrame) error {
		f.Device, f.Time = device.Name, time.Now().UnixMilli()
		return out.Send(f)
	}
	if device.ID == m.machine.ID {
		return newLiveSource(m.machine.View, m.machine.Plan).streamFrames(ctx, m.machine.ID, req, send)
	}
	return m.watchLive(ctx, device, req, send)
}

// watchLive streams the live view of another machine. It ends when the technician in ctx loses
// access to that machine.
func (m *monitor) watchLive(ctx context.Context, d trust.Device, req *fleetv1.LiveRequest, send func(*fleetv1.LiveFrame) error) error {
	if _, err := m.peers.ReachOnline(ctx, d); err != nil {
		return err
	}

	dial := func(ctx context.Context) (net.Conn, error) { return m.peers.Dial(ctx, d) }
	g, ctx := errgroup.WithContext(ctx)
	// Lapse returns an error when the technician loses access to the device, which ends the relay
	// too.
	g.Go(func() error { return m.peers.Lapse(ctx, d) })
	g.Go(func() error { return relayLive(ctx, dial, d.Name, req, send) })
	return g.Wait()
}

// relayLive opens the live view on a device's peer port, and passes each frame to send. It always
// returns an error, which says why the stream ended.
func relayLive(ctx context.Context, dial func(context.Context) (net.Conn, error), name string, req *fleetv1.LiveRequest, send func(*fleetv1.LiveFrame) error) error {
	transport := peertls.Transport(dial)
	defer transport.CloseIdleConnections()

	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	watchdog := time.AfterFunc(frameTimeout, func() {
		cancel(fault.New(fault.Unavailable, "device %q does not answer", name).Try("warren ping %s", name).Says(fault.DeviceSilent, name))
	})
	defer watchdog.Stop()

	device := fleetv1connect.NewLiveServiceClient(rpc.Client(&http.Client{Transport: transport}, "http://peer", rpc.ReadLimit(maxLiveFrame)))
	frames, err := rpc.Open(device.Watch(ctx, req))
	if err != nil {
		return liveEndError(ctx, name, err)
	}
	defer frames.Close()

	for limiter := rate.NewLimiter(maxLiveRate, 1); limiter.Wait(ctx) == nil && frames.Receive(); {
		watchdog.Stop() // a slow viewer is not the device's fault
		if err := send(frames.Msg()); err != nil {
			cancel(nil) // otherwise Close would keep reading
			return err
		}
		watchdog.Reset(frameTimeout)
	}
	return liveEndError(ctx, name, frames.Err())
}

// liveEndError returns the error that tells the viewer why the stream from the named device ended.
func liveEndError(ctx context.Context, name string, err error) error {
	switch {
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case rpc.IsRemote(err):
		return fault.FromWire(err)
	}
	return fault.New(fault.Unavailable, "the connection to %q was lost", name).Try("warren ping %s", name).Says(fault.ConnectionLost)
}
