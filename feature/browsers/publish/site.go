package publish

import (
	"context"
	"crypto/tls"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/crypto/acme"
	"golang.org/x/sync/errgroup"

	browserv1 "warren/api/warren/browser/v1"
	"warren/node/caller"
	"warren/node/fault"
	"warren/node/host"
	"warren/node/peertls"
	"warren/node/rawconn"
)

const (
	// maxConns limits the connections from browsers, in case the ingress does not limit them
	// itself.
	maxConns = 512
	// strangerTimeout bounds a TLS handshake and the reading of a request. Anyone on the internet
	// can start those.
	strangerTimeout = 10 * time.Second
)

// site is the certificate and the server for one version of the settings.
type site struct {
	settings
	machine  *host.Machine
	replaced chan struct{} // closed when another site takes over
	// listener carries connections from Accept to the HTTPS server.
	listener  *peertls.Pipe
	openConns atomic.Int32

	// certificate is the certificate in use. It is nil until there is one.
	certificate atomic.Pointer[tls.Certificate]
	// inherited is a stored certificate from an earlier source. It is served until the current
	// source provides one.
	inherited atomic.Pointer[tls.Certificate]
	// challenge is shown to the certificate authority during an order (TLS-ALPN-01).
	challenge atomic.Pointer[tls.Certificate]
	failure   atomic.Pointer[fault.Error] // nil unless the last renewal has failed
}

func newSite(machine *host.Machine, chosen settings) *site {
	s := &site{settings: chosen, machine: machine, replaced: make(chan struct{}), listener: peertls.NewPipe()}
	s.loadStoredCertificate()
	return s
}

// run serves pages and maintains the certificate, until ctx ends or the site is replaced.
func (s *site) run(ctx context.Context, pages http.Handler) error {
	// Load the certificate again, because the previous site may have finished an order since
	// newSite was called.
	if s.usesACME() {
		s.loadStoredCertificate()
	}
	// Without a certificate for this name, any stored one is left over from an earlier name or is
	// unusable. Remove it, so that monitoring stops watching it.
	if s.certificate.Load() == nil {
		s.removeStoredCertificate()
	}

	ctx, cancel := context.WithCancel(ctx)
	g, ctx := errgroup.WithContext(ctx)
	if s.Name != "" {
		g.Go(func() error { return s.serveHTTPS(ctx, pages) })
		g.Go(func() error {
			s.maintainCertificate(ctx)
			return nil
		})
	}

	select {
	case <-ctx.Done():
	case <-s.replaced:
	}
	cancel()
	return g.Wait()
}

func (s *site) serveHTTPS(ctx context.Context, pages http.Handler) error {
	server := &http.Server{
		Handler:        s.requireOwnHost(pages),
		BaseContext:    func(net.Listener) context.Context { return ctx },
		ReadTimeout:    strangerTimeout,
		WriteTimeout:   time.Minute,
		IdleTimeout:    time.Minute,
		MaxHeaderBytes: 16 << 10,
		HTTP2:          &http.HTTP2Config{MaxConcurrentStreams: 16, MaxReadFrameSize: 16 << 10, MaxReceiveBufferPerConnection: 64 << 10},
		ErrorLog:       slog.NewLogLogger(s.machine.Log.Handler(), slog.LevelDebug),
	}
	config := &tls.Config{GetCertificate: s.certificateFor, NextProtos: []string{"h2", "http/1.1", acme.ALPNProto}}
	return peertls.Serve(ctx, server, tls.NewListener(s.listener, config))
}

// requireOwnHost wraps pages to refuse requests for other hosts, and to add the HSTS header. With a
// wildcard certificate, a browser may send requests for other hosts on a connection that it opened
// for this name. Status 421 makes the browser repeat them on another connection.
func (s *site) requireOwnHost(pages http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if name, _, _ := strings.Cut(r.Host, ":"); !strings.EqualFold(name, s.Name) {
			http.Error(w, "This connection is for another host.", http.StatusMisdirectedRequest)
			return
		}
		w.Header().Set("Strict-Transport-Security", "max-age=31536000")
		pages.ServeHTTP(w, r)
	})
}

// certificateFor returns the certificate for a TLS handshake. If there is none it returns nil, and
// crypto/tls then sends the alert "unrecognized name".
func (s *site) certificateFor(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
	// A client that offers this protocol is the certificate authority, which is checking an order's
	// challenge.
	if slices.Contains(hello.SupportedProtos, acme.ALPNProto) {
		return s.challenge.Load(), nil
	}
	return s.certificate.Load(), nil
}

// Accept takes a browser's connection from the ingress, and hands it to the HTTPS server. It
// refuses unless the calling peer in ctx is the chosen ingress.
func (p *Publisher) Accept(ctx context.Context, request *browserv1.PassRequest, take rawconn.Take) error {
	from, err := caller.Peer(ctx)
	if err != nil {
		return err
	}
	s, err := p.currentSite()
	if err != nil || from.ID != s.Ingress || request.GetName() != s.Name || !s.technicianHasAccess() {
		return fault.New(fault.Denied, "this machine has not published that name through this ingress")
	}
	source, err := netip.ParseAddrPort(request.GetSource())
	if err != nil {
		return fault.New(fault.Invalid, "the browser's address is not valid")
	}

	release := func() { s.openConns.Add(-1) }
	if s.openConns.Add(1) > maxConns {
		release()
		return fault.New(fault.Unavailable, "this machine has too many connections from browsers")
	}
	conn, err := take()
	if err != nil {
		release()
		return err
	}

	browser := newBrowserConn(conn, source, release)
	ctx, cancel := context.WithTimeout(ctx, strangerTimeout)
	defer cancel()
	if s.listener.Deliver(ctx, browser) != nil {
		return browser.Close()
	}
	return nil
}

func (s *site) technicianHasAccess() bool {
	technician, ok := s.machine.Trust().TechnicianOfNode(s.machine.ID)
	return ok && !technician.Revoked && !technician.Ended(time.Now())
}
