package monitoring

import (
	"context"
	"net"
	"net/http"
	"net/netip"

	"golang.org/x/sync/errgroup"

	"warren/mesh"
	"warren/node/controller"
	"warren/node/peertls"
)

// serveMetrics serves this machine's metrics on the metrics port of its overlay addresses, until
// ctx ends. A controller also serves the Prometheus HTTP API there.
func (m *monitor) serveMetrics(ctx context.Context) error {
	mux := http.NewServeMux()
	mux.Handle("GET /metrics", m.metrics)
	if m.controller != nil {
		for _, path := range prometheusPaths() {
			mux.Handle(path, m.controller.Guard(controller.Granted, controller.Proxy(m.telemetry.Do)))
		}
	}

	var listeners []net.Listener
	defer func() {
		for _, l := range listeners {
			_ = l.Close()
		}
	}()
	for _, address := range m.machine.Plan().Mesh.Addresses {
		l, err := m.tunnel.Listen(ctx, netip.AddrPortFrom(address.Addr(), mesh.MetricsPort))
		if err != nil {
			return err
		}
		listeners = append(listeners, l)
	}

	g, ctx := errgroup.WithContext(ctx)
	for _, l := range listeners {
		g.Go(func() error { return peertls.Serve(ctx, peertls.Server(mux, m.peers.Identify), l) })
	}
	return g.Wait()
}

// prometheusPaths returns the URL patterns of the Prometheus HTTP API.
func prometheusPaths() []string { return []string{"/api/v1/", "/federate"} }
