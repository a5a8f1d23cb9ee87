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

// Resolver is how other programs on this machine resolve the mesh's names.
type Resolver string

// The first three can be asked for.
const (
	Resolved  Resolver = "resolved"
	Hosts     Resolver = "hosts"
	Off       Resolver = "off"
	Userspace Resolver = "userspace" // there is no interface to reach the addresses by
	Failed    Resolver = "failed"
)

const (
	// pause collects a burst of changes into one write.
	pause = 250 * time.Millisecond
	// recheck is after how long Apply looks for what other programs have undone. Up to
	// then failures are retried with back-off.
	recheck = time.Minute
	// maxZones bounds the reverse zones of one prefix, since resolved limits a link's.
	maxZones = 32
)

// Config of a Publisher.
type Config struct {
	// Want is Resolved, Hosts or Off; any other value chooses between the first two.
	Want Resolver
	// Device is the mesh's network interface; empty in userspace mode.
	Device string
	Hosts  HostsFile
	// ResolvConf is the path of resolv.conf.
	ResolvConf string
	Log        *slog.Logger
}

// State is what a Publisher has achieved.
type State struct {
	Resolver Resolver
	// Server is the responder's address, with Resolved.
	Server netip.AddrPort
	// Err is the reason for Failed.
	Err error

	checked time.Time
}

// link is what systemd-resolved is told of the mesh's interface.
type link struct {
	device  string
	server  netip.AddrPort
	domains []string
}

// Publisher makes the system's resolver know the mesh's names. While that works it has
// no timer.
type Publisher struct {
	cfg   Config
	log   atomic.Pointer[trust.Shown]
	state atomic.Pointer[State]
	wake  chan struct{}
	tried chan struct{} // closed once there is a state

	// Run's alone.
	resolved  resolved
	responder *responder
	serving   sync.WaitGroup
}

// NewPublisher starts nothing.
func NewPublisher(cfg Config, log trust.Shown) *Publisher {
	p := &Publisher{cfg: cfg, wake: make(chan struct{}, 1), tried: make(chan struct{})}
	p.log.Store(&log)
	return p
}

// Apply takes the current trust log. It does not block.
func (p *Publisher) Apply(log trust.Shown) {
	before := p.log.Swap(&log)
	if s := p.state.Load(); *before != log || s != nil && time.Since(s.checked) >= recheck {
		select {
		case p.wake <- struct{}{}:
		default:
		}
	}
}

// State waits for Run's first attempt, and gives the outcome of the latest.
func (p *Publisher) State(ctx context.Context) (State, error) {
	select {
	case <-p.tried:
		return *p.state.Load(), nil
	case <-ctx.Done():
		return State{}, ctx.Err()
	}
}

// Trouble is why the latest attempt failed, or nil.
func (p *Publisher) Trouble() error {
	if s := p.state.Load(); s != nil {
		return s.Err
	}
	return nil
}

func (p *Publisher) report(s State) {
	s.checked = time.Now()
	old := p.state.Swap(&s)
	if old == nil {
		close(p.tried)
	}
	if s.Err != nil && (old == nil || old.Err == nil) {
		p.cfg.Log.Warn("other programs cannot resolve the mesh's names", "err", s.Err)
	}
}

// Run keeps the names published until ctx ends, then removes them from the hosts file.
// Failures are reported by Trouble and never end it.
func (p *Publisher) Run(ctx context.Context) error {
	switch {
	case p.cfg.Device == "":
		p.report(State{Resolver: Userspace})
		return nil
	case p.cfg.Want == Off:
		p.report(State{Resolver: Off})
		return nil
	}
	defer p.serving.Wait()
	defer p.resolved.close()
	defer p.clean()
	for wait := time.Second; ctx.Err() == nil; {
		var again <-chan time.Time
		if p.publish(ctx) {
			wait = time.Second
		} else if wait < recheck {
			again = time.After(wait)
			wait = 2 * wait
		}
		retry.Pause(ctx, pause)
		select {
		case <-ctx.Done():
		case <-p.wake:
		case <-again:
		case _, open := <-p.resolved.changed:
			if !open {
				p.resolved.close()
			}
		}
	}
	return nil
}

// publish makes one attempt, and reports whether the first choice worked.
func (p *Publisher) publish(ctx context.Context) bool {
	log := p.shown()
	self, _ := log.Device(p.cfg.Hosts.Node)
	if self.Revoked {
		p.clean()
		p.report(State{Resolver: Off})
		return true
	}
	var err error
	if p.cfg.Want == Resolved || p.cfg.Want != Hosts && usesStub(p.cfg.ResolvConf) {
		if err = p.splitDNS(ctx, log, self.IPv4); err == nil {
			p.clean()
			p.report(State{Resolver: Resolved, Server: p.responder.at})
			return true
		}
		if p.cfg.Want == Resolved || ctx.Err() != nil {
			p.report(State{Resolver: Failed, Err: err})
			return false
		}
		p.cfg.Log.Debug("fell back to the hosts file", "err", err)
	}
	if err := p.cfg.Hosts.write(log); err != nil {
		p.report(State{Resolver: Failed, Err: err})
		return false
	}
	p.report(State{Resolver: Hosts})
	return err == nil
}

func (p *Publisher) shown() trust.Shown { return *p.log.Load() }

func (p *Publisher) clean() {
	if err := p.cfg.Hosts.Remove(); err != nil {
		p.cfg.Log.Warn("names were not removed from the hosts file", "err", err)
	}
}

func (p *Publisher) splitDNS(ctx context.Context, log trust.Shown, self netip.Addr) (err error) {
	if p.responder == nil {
		if p.responder, err = listen(self, p.shown); err != nil {
			return err
		}
		p.serving.Go(func() { p.responder.run(ctx) })
	}
	l := link{device: p.cfg.Device, server: p.responder.at, domains: []string{names.Domain(log)}}
	for _, prefix := range prefixes(log) {
		if zones := reverseZones(prefix); len(zones) <= maxZones {
			l.domains = append(l.domains, zones...)
		}
	}
	return p.resolved.set(ctx, l)
}

// usesStub reports whether the first server in resolv.conf is systemd-resolved. That it
// runs says nothing, and nsswitch.conf does not bind programs with a resolver of their own.
func usesStub(resolvConf string) bool {
	text, _ := os.ReadFile(resolvConf)
	for line := range strings.Lines(string(text)) {
		if f := strings.Fields(line); len(f) > 1 && f[0] == "nameserver" {
			return f[1] == "127.0.0.53"
		}
	}
	return false
}
