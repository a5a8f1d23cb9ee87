package node

import (
	"context"
	"crypto/tls"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"time"

	"warren/node/landing"
	"warren/node/peertls"
)

// landing is the page behind invite links with the published packages, and the certificate
// that browsers get them with.
func (m *member) landing() (http.Handler, *tls.Certificate, error) {
	page, err := landing.New(m.membership().MeshName, m.mesh.String()[:8])
	if err != nil {
		return nil, nil, err
	}
	var hosts []string
	for _, p := range m.cfg.Up.Public {
		if host, _, err := net.SplitHostPort(p); err == nil {
			hosts = append(hosts, host)
		}
	}
	cert, err := landing.Certificate(hosts...)
	return landing.NewDownloads(m.cfg.Features.Download, page), cert, err
}

// openToAnyone returns the certificates for callers who prove no key; nil refuses them. A relay
// answers such callers. A controller that is no relay only serves them the published packages.
func (m *member) openToAnyone() (anyone, browsers *tls.Certificate, err error) {
	anyone, browsers, err = m.openRelay()
	log := m.view.Now().Log
	if err != nil || m.relay != nil || log == nil || !log.IsController(m.key.ID()) {
		return anyone, browsers, err
	}
	m.downloads = landing.NewDownloads(m.cfg.Features.Download, http.NotFoundHandler())
	cert, err := landing.Certificate()
	return cert, cert, err
}

// serveDownloads runs on a controller that is no relay, with the bounds of a relay's server.
func (m *member) serveDownloads(ctx context.Context) error {
	const patience = 10 * time.Second
	server := &http.Server{
		Handler: m.downloads, MaxHeaderBytes: 4 << 10, ReadTimeout: patience, WriteTimeout: patience,
		ErrorLog: slog.NewLogLogger(m.log.Handler(), slog.LevelDebug),
	}
	defer context.AfterFunc(ctx, func() { _ = server.Close() })()
	err := server.Serve(m.port.Protocol(peertls.Anyone))
	if ctx.Err() == nil {
		return fmt.Errorf("serve downloads: %w", err)
	}
	return nil
}
