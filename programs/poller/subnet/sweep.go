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
	// The kernel keeps each entry of its neighbour table for at least 5 s, and has room for 1,024
	// entries by default. At this pace, sweeps take up about 600 entries.
	addressesPerSecond = 100
	addressBurst       = 100
	// answerWait is how long an address has to answer. It allows TCP one retransmission.
	answerWait = 1500 * time.Millisecond
)

// Kind describes the kind "subnet".
func Kind() kind.Kind {
	limiter := rate.NewLimiter(addressesPerSecond, addressBurst) // shared by all sweeps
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
			return prober{s, client.Community, limiter}, nil
		},
	}
}

type prober struct {
	source    kind.Source
	community string
	limiter   *rate.Limiter
}

// sweep is the state of one poll.
type sweep struct {
	subnet    netip.Prefix
	source    kind.Source
	community string
	links     []link

	mu    sync.Mutex
	hosts map[netip.Addr]*host
	// failure is the last error on the poller's own side that kept an address from being probed.
	failure error
}

// Poll implements kind.Prober.
func (p prober) Poll(ctx context.Context, r *kind.Reading) error {
	s := &sweep{subnet: p.source.Target.Subnet, source: p.source, community: p.community, hosts: map[netip.Addr]*host{}}
	var err error
	if s.links, err = overlappingLinks(s.subnet); err != nil {
		return fmt.Errorf("%w: list its interfaces: %w", kind.ErrUnable, err)
	}

	s.run(ctx, s.allowedAddresses(), p.limiter)
	r.Hosts = listDevices(s.hosts)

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
	r.AddFinding("Hosts that answer in %s: %d. The command warren discover lists them.", s.subnet, len(r.Hosts))
	return nil
}

// allowedAddresses returns the addresses of the subnet that may be contacted. It leaves out network
// and broadcast addresses. The subnet's first and last address are therefore included only if the
// subnet is part of a link's wider network, or is a /31 or /32.
func (s *sweep) allowedAddresses() (allowed []netip.Addr) {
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

// linkOf returns the link whose network contains a, and reports whether there is one.
func (s *sweep) linkOf(a netip.Addr) (link, bool) {
	if i := slices.IndexFunc(s.links, func(l link) bool { return l.address.Contains(a) }); i >= 0 {
		return s.links[i], true
	}
	return link{}, false
}

// run first probes each link by ARP and multicast, and then probes the addresses one by one, as
// fast as limiter allows. On a link where ARP works, it skips the addresses that have not answered.
func (s *sweep) run(ctx context.Context, addresses []netip.Addr, limiter *rate.Limiter) {
	for _, a := range addresses {
		s.hosts[a] = &host{address: a}
	}

	var arpWorks sync.Map // holds the address of each link on which ARP works
	var work sync.WaitGroup
	for _, l := range s.links {
		// The poller does not answer its own ARP requests, so record it directly.
		s.updateHost(l.address.Addr(), func(h *host) {
			h.mac = l.HardwareAddr
			h.markFoundBy("arp")
		})
		work.Go(func() { s.probeMulticast(ctx, l) })
		work.Go(func() {
			if err := s.probeARP(ctx, l, addresses); err == nil {
				arpWorks.Store(l.address, true)
			}
		})
	}
	work.Wait()

	for _, a := range addresses {
		l, onLink := s.linkOf(a)
		_, probedByARP := arpWorks.Load(l.address)
		if ctx.Err() != nil || (probedByARP && len(s.copyHost(a).foundBy) == 0) {
			continue
		}

		select {
		case <-ctx.Done():
		case <-time.After(limiter.Reserve().Delay()):
			work.Go(func() { s.probeAddress(ctx, a, onLink && !probedByARP) })
		}
	}
	work.Wait()
}

// updateHost calls change with the host at address a, under the lock. It does nothing for an
// address that the sweep may not contact.
func (s *sweep) updateHost(a netip.Addr, change func(*host)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if h := s.hosts[a]; h != nil {
		change(h)
	}
}

func (s *sweep) recordFailure(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.failure = err
}

// copyHost returns a copy of the host at address a, as far as it is known so far.
func (s *sweep) copyHost(a netip.Addr) (known host) {
	s.updateHost(a, func(h *host) { known = *h })
	return known
}

// probeAddress probes one address by every method. If useKernelTable is set, it takes the MAC
// address from the kernel's neighbour table.
func (s *sweep) probeAddress(ctx context.Context, a netip.Addr, useKernelTable bool) {
	probeCtx, cancel := context.WithTimeout(ctx, answerWait)
	defer cancel()

	var work sync.WaitGroup
	work.Go(func() { s.probeUDP(probeCtx, a) })
	work.Go(func() {
		// Do not ping loopback addresses, since the poller's own kernel answers for all of them.
		if !a.IsLoopback() && ping.IsReachable(probeCtx, a, answerWait/3) {
			s.updateHost(a, func(h *host) { h.markFoundBy("ping") })
		}
	})
	for _, port := range tcpPorts() {
		work.Go(func() { s.probeTCPPort(probeCtx, netip.AddrPortFrom(a, port)) })
	}
	work.Wait()

	if useKernelTable {
		if mac := lookupKernelMAC(a); mac != nil {
			s.updateHost(a, func(h *host) {
				h.mac = mac
				h.markFoundBy("arp")
			})
		}
	}

	// Ask the services that have answered for details.
	if s.copyHost(a).speaksV2c {
		identifyCtx, cancel := context.WithTimeout(ctx, answerWait)
		defer cancel()
		s.identifyBySNMP(identifyCtx, a)
	}
	s.probeHTTP(ctx, s.copyHost(a))
}
