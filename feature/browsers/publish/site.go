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
	// maxConns holds even if the ingress keeps no limit of its own.
	maxConns = 512
	// strangerTimeout bounds a handshake, and the reading of a request.
	strangerTimeout = 10 * time.Second
)

// site is the certificate and the server for one version of the settings.
type site struct {
	settings
	machine  *host.Machine
	replaced chan struct{} // closed when other settings are in force
	arrivals *peertls.Pipe
	open     atomic.Int32 // connections

	certificate atomic.Pointer[tls.Certificate] // nil until there is one
	inherited   atomic.Pointer[tls.Certificate] // from an earlier source, and served until this one gives another
	challenge   atomic.Pointer[tls.Certificate] // for the certificate authority, during an order
	failure     atomic.Pointer[fault.Error]     // nil unless the last renewal has failed
}

func newSite(machine *host.Machine, chosen settings) *site {
	s := &site{settings: chosen, machine: machine, replaced: make(chan struct{}), arrivals: peertls.NewPipe()}
	s.loadStoredCertificate()
	return s
}

// run returns when ctx ends or the site is replaced.
func (s *site) run(ctx context.Context, pages http.Handler) error {
	if s.byACME() { // the site before this one may have finished an order meanwhile
		s.loadStoredCertificate()
	}
	if s.certificate.Load() == nil {
		s.removeStoredCertificate()
	}
	ctx, cancel := context.WithCancel(ctx)
	g, ctx := errgroup.WithContext(ctx)
	if s.Name != "" {
		g.Go(func() error { return s.serve(ctx, pages) })
		g.Go(func() error {
			s.keepCertificate(ctx)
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

func (s *site) serve(ctx context.Context, pages http.Handler) error {
	server := &http.Server{
		Handler:        s.guard(pages),
		BaseContext:    func(net.Listener) context.Context { return ctx },
		ReadTimeout:    strangerTimeout,
		WriteTimeout:   time.Minute,
		IdleTimeout:    time.Minute,
		MaxHeaderBytes: 16 << 10,
		HTTP2:          &http.HTTP2Config{MaxConcurrentStreams: 16, MaxReadFrameSize: 16 << 10, MaxReceiveBufferPerConnection: 64 << 10},
		ErrorLog:       slog.NewLogLogger(s.machine.Log.Handler(), slog.LevelDebug),
	}
	config := &tls.Config{GetCertificate: s.certificateFor, NextProtos: []string{"h2", "http/1.1", acme.ALPNProto}}
	return peertls.Serve(ctx, server, tls.NewListener(s.arrivals, config))
}

// guard refuses requests for other hosts. With a wildcard certificate, a browser may send them
// on a connection that it has opened for this name, and repeats them elsewhere after status 421.
func (s *site) guard(pages http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if name, _, _ := strings.Cut(r.Host, ":"); !strings.EqualFold(name, s.Name) {
			http.Error(w, "This connection is for another host.", http.StatusMisdirectedRequest)
			return
		}
		w.Header().Set("Strict-Transport-Security", "max-age=31536000")
		pages.ServeHTTP(w, r)
	})
}

// certificateFor returns nil if there is none, for which crypto/tls sends "unrecognized name".
func (s *site) certificateFor(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
	if slices.Contains(hello.SupportedProtos, acme.ALPNProto) {
		return s.challenge.Load(), nil
	}
	return s.certificate.Load(), nil
}

// Accept takes a browser's connection from the peer of ctx, and hands it to the server.
func (p *Publisher) Accept(ctx context.Context, request *browserv1.PassRequest, take rawconn.Take) error {
	from, err := caller.Peer(ctx)
	if err != nil {
		return err
	}
	s, err := p.current()
	if err != nil || from.ID != s.Ingress || request.GetName() != s.Name || !s.technicianInForce() {
		return fault.New(fault.Denied, "this machine has not published that name through this ingress")
	}
	source, err := netip.ParseAddrPort(request.GetSource())
	if err != nil {
		return fault.New(fault.Invalid, "the browser's address is not valid")
	}
	release := func() { s.open.Add(-1) }
	if s.open.Add(1) > maxConns {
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
	if s.arrivals.Deliver(ctx, browser) != nil {
		return browser.Close()
	}
	return nil
}

func (s *site) technicianInForce() bool {
	technician, ok := s.machine.Trust().TechnicianOfNode(s.machine.ID)
	return ok && !technician.Revoked && !technician.Ended(time.Now())
}
