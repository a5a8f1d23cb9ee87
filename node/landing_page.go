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

// newLandingPage returns the handler for the page that invite links open, including the published
// packages, and the certificate to present to browsers.
func (m *member) newLandingPage() (http.Handler, *tls.Certificate, error) {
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

// openToAnyone sets up the services for clients that prove no node key. It returns the certificates
// to present to such machines (anyone) and to browsers; nil refuses them. A relay serves these
// clients. A controller that is not a relay only offers them the published installation packages.
func (m *member) openToAnyone() (anyone, browsers *tls.Certificate, err error) {
	anyone, browsers, err = m.openRelay()
	log := m.view.Now().Log
	if err != nil || m.relay != nil {
		return anyone, browsers, err
	}
	if log == nil || !log.IsController(m.key.ID()) {
		return anyone, browsers, nil
	}

	m.downloads = landing.NewDownloads(m.cfg.Features.Download, http.NotFoundHandler())
	cert, err := landing.Certificate()
	return cert, cert, err
}

// serveDownloads serves the published packages on a controller that is not a relay. It uses the
// same limits as a relay's HTTP server.
func (m *member) serveDownloads(ctx context.Context) error {
	const timeout = 10 * time.Second
	server := &http.Server{
		Handler: m.downloads, MaxHeaderBytes: 4 << 10, ReadTimeout: timeout, WriteTimeout: timeout,
		ErrorLog: slog.NewLogLogger(m.log.Handler(), slog.LevelDebug),
	}
	defer context.AfterFunc(ctx, func() { _ = server.Close() })()

	err := server.Serve(m.port.Protocol(peertls.Anyone))
	if ctx.Err() == nil {
		return fmt.Errorf("serve downloads: %w", err)
	}
	return nil
}
