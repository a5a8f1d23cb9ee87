package resolver

import (
	"context"
	"log/slog"
	"net/netip"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"warren/consensus/trust"
	"warren/internal/retry"
	"warren/node/names"
)

// Resolver names the way in which other programs on this machine resolve the mesh's names.
type Resolver string

// Resolved, Hosts and Off can be requested in Config.Want. The other two are only outcomes.
const (
	Resolved  Resolver = "resolved"
	Hosts     Resolver = "hosts"
	Off       Resolver = "off"
	Userspace Resolver = "userspace" // no interface leads to the mesh's addresses
	Failed    Resolver = "failed"
)

const (
	// publishPause collects a burst of changes into one write.
	publishPause = 250 * time.Millisecond
	// recheckInterval is the time after which Apply has an unchanged log published again, to
	// restore settings that other programs have undone. Failures are retried with back-off until
	// the delay reaches this interval.
	recheckInterval = time.Minute
	// maxZones limits the reverse zones of one prefix, because systemd-resolved limits the domains
	// of an interface.
	maxZones = 32
)

// Config configures a Publisher.
type Config struct {
	// Want is Resolved, Hosts or Off. With any other value, the Publisher chooses between Resolved
	// and Hosts.
	Want Resolver
	// Device is the name of the mesh's network interface, and is empty in userspace mode.
	Device string
	Hosts  HostsFile
	// ResolvConf is the path of resolv.conf.
	ResolvConf string
	Log        *slog.Logger
}

// State is the outcome of a Publisher's attempt to publish the names.
type State struct {
	Resolver Resolver
	// Server is the address of the node's DNS server. It is set only if Resolver is Resolved.
	Server netip.AddrPort
	// Err is the reason if Resolver is Failed.
	Err error

	attemptedAt time.Time
}

// linkConfig holds the settings that systemd-resolved gets for the mesh's interface.
type linkConfig struct {
	device  string
	server  netip.AddrPort
	domains []string
}

// Publisher makes the mesh's names known to the system's resolver. It has no timer as long as that
// works.
type Publisher struct {
	cfg              Config
	log              atomic.Pointer[trust.Shown]
	state            atomic.Pointer[State]
	wake             chan struct{}
	firstAttemptDone chan struct{} // closed once state is set

	// Only Run uses the following.
	resolved  resolvedClient
	responder *responder
	serving   sync.WaitGroup
}

// NewPublisher returns a Publisher that does nothing until Run is called.
func NewPublisher(cfg Config, log trust.Shown) *Publisher {
	p := &Publisher{cfg: cfg, wake: make(chan struct{}, 1), firstAttemptDone: make(chan struct{})}
	p.log.Store(&log)
	return p
}

// Apply hands the current trust log to Run. It does not block.
func (p *Publisher) Apply(log trust.Shown) {
	previous := p.log.Swap(&log)
	// Wake Run if the log has changed, or if the last attempt is old enough to be repeated.
	if s := p.state.Load(); *previous != log || s != nil && time.Since(s.attemptedAt) >= recheckInterval {
		select {
		case p.wake <- struct{}{}:
		default:
		}
	}
}

// State waits for Run's first attempt, and returns the outcome of the latest attempt.
func (p *Publisher) State(ctx context.Context) (State, error) {
	select {
	case <-p.firstAttemptDone:
		return *p.state.Load(), nil
	case <-ctx.Done():
		return State{}, ctx.Err()
	}
}

// Trouble returns the reason why the latest attempt failed, or nil.
func (p *Publisher) Trouble() error {
	if s := p.state.Load(); s != nil {
		return s.Err
	}
	return nil
}

func (p *Publisher) setState(s State) {
	s.attemptedAt = time.Now()
	old := p.state.Swap(&s)
	if old == nil {
		close(p.firstAttemptDone)
	}
	if s.Err != nil && (old == nil || old.Err == nil) {
		p.cfg.Log.Warn("other programs cannot resolve the mesh's names", "err", s.Err)
	}
}

// Run keeps the names published until ctx ends, and then removes them from the hosts file. A
// failure never ends Run, and is reported by Trouble.
func (p *Publisher) Run(ctx context.Context) error {
	switch {
	case p.cfg.Device == "":
		p.setState(State{Resolver: Userspace})
		return nil
	case p.cfg.Want == Off:
		p.setState(State{Resolver: Off})
		return nil
	}

	defer p.serving.Wait()
	defer p.resolved.close()
	defer p.removeHostsBlock()

	for retryDelay := time.Second; ctx.Err() == nil; {
		var nextRetry <-chan time.Time
		if p.publishNames(ctx) {
			retryDelay = time.Second
		} else if retryDelay < recheckInterval {
			nextRetry = time.After(retryDelay)
			retryDelay = 2 * retryDelay
		}

		retry.Pause(ctx, publishPause)
		select {
		case <-ctx.Done():
		case <-p.wake:
		case <-nextRetry:
		// systemd-resolved has started or stopped, or the connection to D-Bus has closed.
		case _, open := <-p.resolved.changed:
			if !open {
				p.resolved.close()
			}
		}
	}
	return nil
}

// publishNames makes one attempt to publish the names. It returns false if the attempt failed, or
// had to fall back to the hosts file.
func (p *Publisher) publishNames(ctx context.Context) bool {
	log := p.currentLog()
	self, _ := log.Device(p.cfg.Hosts.Node)
	if self.Revoked {
		p.removeHostsBlock()
		p.setState(State{Resolver: Off})
		return true
	}

	var err error
	// Use systemd-resolved if it is requested, or if the choice is free and the system uses it.
	// Only a free choice falls back to the hosts file.
	if p.cfg.Want == Resolved || p.cfg.Want != Hosts && usesResolvedStub(p.cfg.ResolvConf) {
		if err = p.configureSplitDNS(ctx, log, self.IPv4); err == nil {
			p.removeHostsBlock()
			p.setState(State{Resolver: Resolved, Server: p.responder.addr})
			return true
		}
		if p.cfg.Want == Resolved || ctx.Err() != nil {
			p.setState(State{Resolver: Failed, Err: err})
			return false
		}
		p.cfg.Log.Debug("fell back to the hosts file", "err", err)
	}

	if err := p.cfg.Hosts.writeBlock(log); err != nil {
		p.setState(State{Resolver: Failed, Err: err})
		return false
	}
	p.setState(State{Resolver: Hosts})
	// err is still set if systemd-resolved was tried and failed, so that Run tries it again.
	return err == nil
}

func (p *Publisher) currentLog() trust.Shown { return *p.log.Load() }

func (p *Publisher) removeHostsBlock() {
	if err := p.cfg.Hosts.Remove(); err != nil {
		p.cfg.Log.Warn("names were not removed from the hosts file", "err", err)
	}
}

// configureSplitDNS starts the responder on the address self, unless it runs already. It then tells
// systemd-resolved to send the queries for the mesh's domain and reverse zones to the responder.
func (p *Publisher) configureSplitDNS(ctx context.Context, log trust.Shown, self netip.Addr) (err error) {
	if p.responder == nil {
		if p.responder, err = newResponder(self, p.currentLog); err != nil {
			return err
		}
		p.serving.Go(func() { p.responder.run(ctx) })
	}

	l := linkConfig{device: p.cfg.Device, server: p.responder.addr, domains: []string{names.Domain(log)}}
	for _, prefix := range meshPrefixes(log) {
		if zones := reverseZones(prefix); len(zones) <= maxZones {
			l.domains = append(l.domains, zones...)
		}
	}
	return p.resolved.configureLink(ctx, l)
}

// usesResolvedStub reports whether the first server in resolv.conf is systemd-resolved. Only
// resolv.conf is reliable here: systemd-resolved may run without being used, and programs with a
// resolver of their own ignore nsswitch.conf.
func usesResolvedStub(resolvConf string) bool {
	text, _ := os.ReadFile(resolvConf)
	for line := range strings.Lines(string(text)) {
		if f := strings.Fields(line); len(f) > 1 && f[0] == "nameserver" {
			return f[1] == "127.0.0.53"
		}
	}
	return false
}
