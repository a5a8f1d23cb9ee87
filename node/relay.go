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

// openRelay makes this machine a relay, which forwards traffic between peers that cannot connect
// directly, if its roles allow that and others can reach it. It binds the relay's ports, and
// returns the certificates to present to machines (anyone) and, on a controller, to browsers. Both
// are nil if this machine is not a relay. A change of roles takes effect at the next start.
func (m *member) openRelay() (anyone, browsers *tls.Certificate, err error) {
	isReachable := len(m.cfg.Up.Public) > 0 || m.cfg.Up.Loopback
	if !isReachable || platform.MayBe(trust.RoleGateway) != nil { // the OS must support gateways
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
		Self: m.engine.WireGuardPublic(), Disco: m.engine.DiscoPublic(), Addresses: m.relayAddresses, Log: m.log.With("part", "relay"),
	}
	if log.IsController(m.key.ID()) {
		if cfg.Pages, browsers, err = m.newLandingPage(); err != nil {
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

	// Describe the relay for peers, who receive this with the machine's endpoints.
	m.relayService = &identity.RelayService{
		Certificate: sha256.Sum256(cert.Certificate[0]), STUN: cfg.STUN(), PacketRelay: cfg.Relay(),
	}
	if p := m.cfg.Up.ListenTLS; p != 0 {
		m.relayService.TLS = append(m.relayService.TLS, uint16(p)) // Up.Check has validated the port
	}
	if m.cfg.Up.Loopback {
		m.relayService.TLS = []uint16{cfg.Port}
	}
	return &cert, browsers, nil
}

// publicNames returns the hosts in public that are names rather than IP addresses. A client that
// dials by name expects that name in the certificate.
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

// relayAddresses returns the IP addresses at which this machine's packet relay is reachable.
func (m *member) relayAddresses() []netip.Addr {
	var out []netip.Addr
	endpoints, _ := m.engine.Endpoints()
	for _, ep := range endpoints {
		if !slices.Contains(out, ep.Addr()) {
			out = append(out, ep.Addr())
		}
	}
	return out
}

// runRelay serves the relay until ctx ends.
func (m *member) runRelay(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return m.relay.Run(ctx, m.port.Protocol(peertls.Anyone)) })
	g.Go(func() error { return m.engine.ServeRelay(ctx, m.relay.Allocate) })
	return g.Wait()
}
