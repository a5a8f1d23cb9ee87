package subnet

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"time"

	"golang.org/x/time/rate"

	agentlessv1 "warren/api/warren/agentless/v1"
	"warren/fleet/series"
	"warren/programs/poller/kind"
	"warren/programs/poller/ping"
	"warren/programs/poller/snmp"
)

const (
	// The kernel keeps a neighbour for at least 5 s, and 1,024 of them by default. At this pace
	// sweeps take about 600.
	addressesPerSecond = 100
	addressesAtOnce    = 100
	// answerWait is how long an address has to answer. It allows TCP one retransmission.
	answerWait = 1500 * time.Millisecond
)

// Kind describes the kind "subnet".
func Kind() kind.Kind {
	pace := rate.NewLimiter(addressesPerSecond, addressesAtOnce) // of all sweeps together
	return kind.Kind{
		Kind: &agentlessv1.Kind{
			Name: "subnet", Help: "Sweeps an IPv4 subnet of at most a /20 for what it holds.",
			Target: agentlessv1.TargetForm_TARGET_FORM_SUBNET, Example: "10.1.0.0/24",
			Secret:  `the SNMP community to try instead of "public"`,
			Options: []*agentlessv1.Option{kind.Timeout()},
			EveryMs: uint32(time.Hour.Milliseconds()), MinEveryMs: uint32((10 * time.Second).Milliseconds()),
		},
		Class: "other", Timeout: 2 * time.Minute,
		Open: func(s kind.Source) (kind.Prober, error) {
			client, err := snmp.Credentials(s)
			if err != nil {
				return nil, err
			}
			return prober{s, client.Community, pace}, nil
		},
	}
}

type prober struct {
	source    kind.Source
	community string
	pace      *rate.Limiter
}

// sweep is the state of one poll.
type sweep struct {
	subnet    netip.Prefix
	source    kind.Source
	community string
	links     []link

	mu    sync.Mutex
	hosts map[netip.Addr]*host
	// failure is why the poller could not ask an address.
	failure error
}

// Poll implements kind.Prober.
func (p prober) Poll(ctx context.Context, r *kind.Reading) error {
	s := &sweep{subnet: p.source.Target.Subnet, source: p.source, community: p.community, hosts: map[netip.Addr]*host{}}
	var err error
	if s.links, err = linksIn(s.subnet); err != nil {
		return fmt.Errorf("%w: list its interfaces: %w", kind.ErrUnable, err)
	}
	s.run(ctx, s.addresses(), p.pace)
	r.Hosts = describe(s.hosts)
	switch {
	case ctx.Err() != nil:
		return fmt.Errorf("%w: the time was up before all of %s was swept; raise --timeout", kind.ErrUnable, s.subnet)
	case s.failure != nil:
		return fmt.Errorf("%w: not all of %s was swept: %w", kind.ErrUnable, s.subnet, s.failure)
	case len(r.Hosts) == 0:
		r.Add(series.DiscoveredHosts, 0)
		return errors.New("no address of the subnet has answered; check that the poller has a route to it")
	}
	r.Add(series.DiscoveredHosts, float64(len(r.Hosts)))
	r.Found("Hosts that answer in %s: %d. The command warren discover lists them.", s.subnet, len(r.Hosts))
	return nil
}

// addresses returns the addresses that may be contacted. The first and the last address of the
// subnet count only if the subnet is part of a wider link.
func (s *sweep) addresses() (allowed []netip.Addr) {
	for a := s.subnet.Addr(); s.subnet.Contains(a); a = a.Next() {
		network := s.subnet
		if l, ok := s.linkOf(a); ok {
			network = l.address.Masked()
		}
		networkOrBroadcast := network.Bits() < 31 && (a == network.Addr() || !network.Contains(a.Next()))
		if !networkOrBroadcast && s.source.Dialer.CheckHost(a.String()) == nil {
			allowed = append(allowed, a)
		}
	}
	return allowed
}

func (s *sweep) linkOf(a netip.Addr) (link, bool) {
	if i := slices.IndexFunc(s.links, func(l link) bool { return l.address.Contains(a) }); i >= 0 {
		return s.links[i], true
	}
	return link{}, false
}

// run first asks each link by ARP and multicast, and then examines the addresses at the given pace.
// On a link where ARP works, it skips the addresses that have not answered.
func (s *sweep) run(ctx context.Context, addresses []netip.Addr, pace *rate.Limiter) {
	for _, a := range addresses {
		s.hosts[a] = &host{address: a}
	}
	var arpWorks sync.Map // the links on which ARP works, by their address
	var work sync.WaitGroup
	for _, l := range s.links {
		s.updateHost(l.address.Addr(), func(h *host) {
			h.mac = l.HardwareAddr
			h.addMethod("arp")
		})
		work.Go(func() { s.askByMulticast(ctx, l) })
		work.Go(func() {
			if err := s.askARP(ctx, l, addresses); err == nil {
				arpWorks.Store(l.address, true)
			}
		})
	}
	work.Wait()

	for _, a := range addresses {
		l, onLink := s.linkOf(a)
		_, askedByARP := arpWorks.Load(l.address)
		if ctx.Err() != nil || (askedByARP && len(s.snapshot(a).methods) == 0) {
			continue
		}
		select {
		case <-ctx.Done():
		case <-time.After(pace.Reserve().Delay()):
			work.Go(func() { s.examine(ctx, a, onLink && !askedByARP) })
		}
	}
	work.Wait()
}

// updateHost changes what is known of an address. It does nothing for an address that the sweep may
// not contact.
func (s *sweep) updateHost(a netip.Addr, change func(*host)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if h := s.hosts[a]; h != nil {
		change(h)
	}
}

func (s *sweep) fail(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.failure = err
}

// snapshot returns a copy of what is known of an address so far.
func (s *sweep) snapshot(a netip.Addr) (known host) {
	s.updateHost(a, func(h *host) { known = *h })
	return known
}

// examine asks one address in every way. With useKernelTable it takes the MAC address from the
// kernel's neighbour table.
func (s *sweep) examine(ctx context.Context, a netip.Addr, useKernelTable bool) {
	askCtx, cancel := context.WithTimeout(ctx, answerWait)
	defer cancel()
	var work sync.WaitGroup
	work.Go(func() { s.askByUDP(askCtx, a) })
	work.Go(func() {
		// The poller's own kernel answers for every address of loopback.
		if !a.IsLoopback() && ping.Answers(askCtx, a, answerWait/3) {
			s.updateHost(a, func(h *host) { h.addMethod("ping") })
		}
	})
	for _, port := range tcpPorts() {
		work.Go(func() { s.connect(askCtx, netip.AddrPortFrom(a, port)) })
	}
	work.Wait()
	if useKernelTable {
		if mac := kernelNeighbour(a); mac != nil {
			s.updateHost(a, func(h *host) {
				h.mac = mac
				h.addMethod("arp")
			})
		}
	}
	if s.snapshot(a).v2c {
		identifyCtx, cancel := context.WithTimeout(ctx, answerWait)
		defer cancel()
		s.identify(identifyCtx, a)
	}
	s.browse(ctx, s.snapshot(a))
}
