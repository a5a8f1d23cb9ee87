package subnet

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"

	"warren/internal/retry"
)

const (
	// lookAgain is for what the kernel does not announce: sysctls and legacy iptables.
	lookAgain = 3 * time.Second
	// pause limits the work where another program changes its rules all the time.
	pause = 200 * time.Millisecond
)

// Run follows the plans of Apply until ctx ends, and then undoes all its changes.
func (f *Forwarder) Run(ctx context.Context) error {
	k := &kernel{cfg: f.cfg, switches: readJournal(f.cfg)}
	for {
		f.status.Store(&Status{})
		if err := k.undo(context.WithoutCancel(ctx)); err != nil {
			f.cfg.Log.Warn("forwarding was not undone", "err", err)
		}
		for f.want.Load() == nil && ctx.Err() == nil {
			select {
			case <-ctx.Done():
			case <-f.wake:
			}
		}
		if ctx.Err() != nil {
			return nil
		}
		f.serve(ctx, k)
	}
}

// Undo removes what a killed process has left, on a machine where no Forwarder will
// run. Without a journal it does nothing.
func Undo(ctx context.Context, cfg Config) error {
	cfg = New(cfg).cfg
	return (&kernel{cfg: cfg, switches: readJournal(cfg)}).undo(ctx)
}

// serve returns when ctx ends or there is nothing left to serve.
func (f *Forwarder) serve(ctx context.Context, k *kernel) {
	defer f.subscribe(unix.NETLINK_NETFILTER, 1<<(unix.NFNLGRP_NFTABLES-1))()
	defer f.subscribe(unix.NETLINK_ROUTE, unix.RTMGRP_LINK|unix.RTMGRP_IPV4_ROUTE|unix.RTMGRP_IPV6_ROUTE)()
	for s := f.want.Load(); s != nil && ctx.Err() == nil; s = f.want.Load() {
		blocks, err := k.converge(ctx, s)
		was := f.status.Swap(&Status{Loaded: err == nil, Err: err, Blocks: blocks})
		if err != nil && was.Err == nil && ctx.Err() == nil {
			f.cfg.Log.Error("forwarding was not set up", "err", err)
		}
		retry.Pause(ctx, pause)
		select {
		case <-ctx.Done():
		case <-f.wake:
		case <-time.After(lookAgain):
		}
	}
}

// subscribe wakes Run at every message of some netlink groups.
func (f *Forwarder) subscribe(family int, groups uint32) (stop func()) {
	conn, err := netlink.Dial(family, &netlink.Config{Groups: groups})
	if err != nil {
		return func() {} // lookAgain remains
	}
	var reader sync.WaitGroup
	reader.Go(func() {
		for {
			if _, err := conn.Receive(); err != nil && !errors.Is(err, unix.ENOBUFS) {
				return
			}
			f.notify()
		}
	})
	return func() {
		conn.Close()
		reader.Wait()
	}
}

// kernel is what was done to the system.
type kernel struct {
	cfg      Config
	switches *switches
	virtual  []netip.Prefix // routed to the tunnel
	// rules were loaded as this generation of the ruleset, beside the others.
	rules      string
	generation uint32
	others     []*table
}

func (k *kernel) converge(ctx context.Context, s *service) ([]Block, error) {
	if program("nft") == "" {
		return nil, ErrNoNft
	}
	host, err := readTopology(k.cfg.Device)
	if err != nil {
		return nil, err
	}
	own, virtual := s.lans()
	served := slices.Concat(own, s.exit)
	ours := traffic{k.cfg.Device, host.carrying(served), served, slices.Concat(own, s.overlay)}
	k.switches.claim(host.carrying(ipv4.of(served)), len(ipv6.of(served)) > 0)
	rules := ruleset(k.cfg.Device, s, host, k.switches.owned)
	if now := generation(); rules != k.rules || now != k.generation {
		if _, err := run(ctx, rules, "nft", "-f", "-"); err != nil {
			return nil, errors.Join(fmt.Errorf("load the rules: %w", err), k.switches.turnOff())
		}
		k.rules = rules
		k.generation = now + 1
		k.others = nftTables(ctx)
	}
	if err := k.switches.turnOn(); err != nil {
		return nil, fmt.Errorf("turn on forwarding: %w", err)
	}
	if err := routeVirtual(k.cfg.Device, k.virtual, virtual); err != nil {
		return nil, err
	}
	k.virtual = virtual
	var blocks []Block
	for _, t := range slices.Concat(k.others, legacyTables(ctx)) {
		blocks = append(blocks, t.blocks(ours)...)
	}
	return blocks, nil
}

func (k *kernel) undo(ctx context.Context) error {
	if !k.switches.inUse {
		return nil
	}
	_ = routeVirtual(k.cfg.Device, k.virtual, nil) // at the latest they go with the device
	k.rules = ""
	k.virtual = nil
	if err := k.switches.turnOff(); err != nil {
		return err // the table still keeps the machine from being a router
	}
	if _, err := run(ctx, "add "+ourTable+"\ndelete "+ourTable+"\n", "nft", "-f", "-"); err != nil {
		return err
	}
	return k.switches.release()
}

func (s *service) lans() (own, virtual []netip.Prefix) {
	for _, r := range s.routes {
		own = append(own, r.Prefix)
		virtual = append(virtual, r.Virtual)
	}
	return own, virtual
}
