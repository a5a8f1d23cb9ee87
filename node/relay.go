package node

import (
	"context"
	"crypto/sha256"
	"crypto/tls"
	"errors"
	"net"
	"net/netip"
	"slices"

	"golang.org/x/sync/errgroup"

	"warren/consensus/trust"
	"warren/mesh/identity"
	"warren/mesh/relay"
	"warren/node/fault"
	"warren/node/peertls"
	"warren/node/plan"
	"warren/node/platform"
)

// openRelay takes the ports of a relay where this machine's record lets it be
// one and others can reach it, and gives the certificates it shows: to machines,
// and on a controller to browsers. They are nil
// elsewhere. A record with another role counts from the next start.
func (m *member) openRelay() (anyone, browsers *tls.Certificate, err error) {
	if len(m.cfg.Up.Public) == 0 && !m.cfg.Up.Loopback || platform.MayBe(trust.RoleGateway) != nil {
		return nil, nil, nil
	}
	log := m.view.Now().Log
	if log == nil {
		return nil, nil, nil
	}
	if d, ok := log.Device(m.key.ID()); !ok || !plan.MayRelay(d.Roles) {
		return nil, nil, nil
	}
	cert, err := identity.Certificate(m.key, publicNames(m.cfg.Up.Public)...)
	if err != nil {
		return nil, nil, err
	}
	host, _ := netip.AddrFromSlice(m.listen.IP)
	cfg := relay.Config{
		Port: m.engine.Port(), Host: host.Unmap(), Loopback: m.cfg.Up.Loopback,
		Self: m.engine.WireGuardPublic(), Disco: m.engine.DiscoPublic(), Addresses: m.reachableAt, Log: m.log.With("part", "relay"),
	}
	if log.IsController(m.key.ID()) {
		if cfg.Pages, browsers, err = m.landing(); err != nil {
			return nil, nil, err
		}
	}
	m.relay, err = relay.New(cfg)
	if errors.Is(err, relay.ErrPortTaken) {
		return nil, nil, fault.New(fault.Conflict, "a relay needs the three UDP ports after %d: %w", cfg.Port, err).
			Try("--listen :PORT with another PORT").Because("port")
	}
	if err != nil {
		return nil, nil, err
	}
	m.services = &identity.RelayService{
		Certificate: sha256.Sum256(cert.Certificate[0]), STUN: cfg.STUN(), PacketRelay: cfg.Relay(),
	}
	if p := m.cfg.Up.ListenTLS; p != 0 {
		m.services.TLS = append(m.services.TLS, uint16(p)) // checked by Check
	}
	if m.cfg.Up.Loopback {
		m.services.TLS = []uint16{cfg.Port}
	}
	return &cert, browsers, nil
}

// publicNames are the hosts that are no addresses: a client that dials by name
// compares it with the certificate's.
func publicNames(public []string) []string {
	var out []string
	for _, p := range public {
		host, _, err := net.SplitHostPort(p)
		if err != nil {
			continue
		}
		if _, err := netip.ParseAddr(host); err != nil && !slices.Contains(out, host) {
			out = append(out, host)
		}
	}
	return out
}

// reachableAt are the addresses of this machine's packet relay.
func (m *member) reachableAt() []netip.Addr {
	var out []netip.Addr
	endpoints, _ := m.engine.Endpoints()
	for _, ep := range endpoints {
		if !slices.Contains(out, ep.Addr()) {
			out = append(out, ep.Addr())
		}
	}
	return out
}

// runRelay runs it.
func (m *member) runRelay(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return m.relay.Run(ctx, m.port.Protocol(peertls.Anyone)) })
	g.Go(func() error { return m.engine.ServeRelay(ctx, m.relay.Allocate) })
	return g.Wait()
}
