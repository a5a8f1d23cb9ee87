package node

import (
	"context"
	"net"
	"net/http"
	"net/netip"

	"golang.org/x/sync/errgroup"

	"warren/node/api"
	"warren/node/monitor"
	"warren/node/peertls"
)

// metricsPort is where programs read this machine's metrics, and a controller's
// Prometheus API, on its overlay addresses. It is closed until an ip grant opens it.
// Below 1024 no other user can take it first, and no exporter has it.
const metricsPort = 420

// serveMetrics answers on metricsPort until ctx ends.
func (m *member) serveMetrics(ctx context.Context) error {
	mux := http.NewServeMux()
	mux.Handle("GET /metrics", m.reporting.metrics)
	if m.monitoring != nil {
		for _, path := range monitor.PrometheusPaths() {
			mux.Handle(path, m.monitoring.Prometheus())
		}
	}
	var listeners []net.Listener
	defer func() { closeAll(listeners) }()
	for _, own := range m.now().Mesh.Addresses {
		l, err := m.engine.Listen(ctx, netip.AddrPortFrom(own.Addr(), metricsPort))
		if err != nil {
			return err
		}
		listeners = append(listeners, l)
	}
	g, ctx := errgroup.WithContext(ctx)
	for _, l := range listeners {
		g.Go(func() error { return peertls.Serve(ctx, peertls.Server(mux, api.OverlayPeer(m.peerAt)), l) })
	}
	return g.Wait()
}
