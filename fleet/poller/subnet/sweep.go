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
	"warren/fleet/poller/kind"
	"warren/fleet/poller/ping"
	"warren/fleet/poller/snmp"
	"warren/fleet/series"
)

const (
	// The kernel keeps a neighbour for at least 5 s, and 1,024 of them by default. At this pace
	// sweeps take about 600.
	addressesPerSecond, addressesAtOnce = 100, 100
	// answerWait is how long an address has to answer. It allows TCP one retransmission.
	answerWait = 1500 * time.Millisecond
)

// Kind is the kind "subnet".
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

// addresses are those that may be contacted. The two ends of the subnet count only where it is
// part of a wider link.
func (s *sweep) addresses() (out []netip.Addr) {
	for a := s.subnet.Addr(); s.subnet.Contains(a); a = a.Next() {
		network := s.subnet
		if l, ok := s.linkOf(a); ok {
			network = l.address.Masked()
		}
		end := network.Bits() < 31 && (a == network.Addr() || !network.Contains(a.Next()))
		if !end && s.source.Dialer.CheckHost(a.String()) == nil {
			out = append(out, a)
		}
	}
	return out
}

func (s *sweep) linkOf(a netip.Addr) (link, bool) {
	if i := slices.IndexFunc(s.links, func(l link) bool { return l.address.Contains(a) }); i >= 0 {
		return s.links[i], true
	}
	return link{}, false
}

func (s *sweep) run(ctx context.Context, addresses []netip.Addr, pace *rate.Limiter) {
	for _, a := range addresses {
		s.hosts[a] = &host{address: a}
	}
	var asked sync.Map // the links on which ARP works, by address
	var work sync.WaitGroup
	for _, l := range s.links {
		s.note(l.address.Addr(), func(h *host) {
			h.mac = l.HardwareAddr
			h.foundBy("arp")
		})
		work.Go(func() { s.askAll(ctx, l) })
		work.Go(func() {
			if s.askARP(ctx, l, addresses) == nil {
				asked.Store(l.address, true)
			}
		})
	}
	work.Wait()

	for _, a := range addresses {
		l, onLink := s.linkOf(a)
		_, complete := asked.Load(l.address)
		if ctx.Err() != nil || complete && len(s.look(a).methods) == 0 {
			continue
		}
		select {
		case <-ctx.Done():
		case <-time.After(pace.Reserve().Delay()):
			work.Go(func() { s.examine(ctx, a, onLink && !complete) })
		}
	}
	work.Wait()
}

// note changes what is known of an address, unless the sweep may not contact it.
func (s *sweep) note(a netip.Addr, change func(*host)) {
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

// look is what is known of an address so far.
func (s *sweep) look(a netip.Addr) (out host) {
	s.note(a, func(h *host) { out = *h })
	return out
}

// examine asks one address in every way. With neighbour, the kernel's table gives its MAC address.
func (s *sweep) examine(ctx context.Context, a netip.Addr, neighbour bool) {
	first, cancel := context.WithTimeout(ctx, answerWait)
	defer cancel()
	var work sync.WaitGroup
	work.Go(func() { s.askOne(first, a) })
	work.Go(func() {
		// The poller's own kernel answers for every address of loopback.
		if !a.IsLoopback() && ping.Answers(first, a, answerWait/3) {
			s.note(a, func(h *host) { h.foundBy("ping") })
		}
	})
	for _, port := range tcpPorts() {
		work.Go(func() { s.connect(first, netip.AddrPortFrom(a, port)) })
	}
	work.Wait()
	if neighbour {
		if mac := kernelNeighbour(a); mac != nil {
			s.note(a, func(h *host) {
				h.mac = mac
				h.foundBy("arp")
			})
		}
	}
	if s.look(a).v2c {
		second, cancel := context.WithTimeout(ctx, answerWait)
		defer cancel()
		s.identify(second, a)
	}
	s.browse(ctx, s.look(a))
}
