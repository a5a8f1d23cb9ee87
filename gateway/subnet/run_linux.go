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
	// pollInterval is how often the state that the kernel does not announce is checked: sysctls and
	// legacy iptables.
	pollInterval = 3 * time.Second
	// minConvergeGap limits the work if another program changes its rules all the time.
	minConvergeGap = 200 * time.Millisecond
)

// Run keeps the kernel in line with the plans given to Apply until ctx ends, and then undoes all
// its changes.
func (f *Forwarder) Run(ctx context.Context) error {
	k := &kernelState{cfg: f.cfg, sysctls: readJournal(f.cfg)}
	// Each round undoes all earlier changes, waits for a plan that serves something, and follows
	// the plans until one is empty again.
	for {
		f.status.Store(&Status{})
		if err := k.undoChanges(context.WithoutCancel(ctx)); err != nil {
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

		f.keepConverged(ctx, k)
	}
}

// Undo removes the changes that a killed process has left behind, on a machine where no Forwarder
// will run. Without a journal it does nothing.
func Undo(ctx context.Context, cfg Config) error {
	// New fills in the defaults.
	cfg = New(cfg).cfg
	return (&kernelState{cfg: cfg, sysctls: readJournal(cfg)}).undoChanges(ctx)
}

// keepConverged converges the kernel whenever the plan, the firewall rules, the links or the routes
// change. It returns when ctx ends or the plan becomes empty.
func (f *Forwarder) keepConverged(ctx context.Context, k *kernelState) {
	defer f.watchNetlink(unix.NETLINK_NETFILTER, 1<<(unix.NFNLGRP_NFTABLES-1))()
	defer f.watchNetlink(unix.NETLINK_ROUTE, unix.RTMGRP_LINK|unix.RTMGRP_IPV4_ROUTE|unix.RTMGRP_IPV6_ROUTE)()

	for plan := f.want.Load(); plan != nil && ctx.Err() == nil; plan = f.want.Load() {
		blocks, err := k.converge(ctx, plan)
		previous := f.status.Swap(&Status{Loaded: err == nil, Err: err, Blocks: blocks})
		if err != nil && previous.Err == nil && ctx.Err() == nil {
			f.cfg.Log.Error("forwarding was not set up", "err", err)
		}

		retry.Pause(ctx, minConvergeGap)
		select {
		case <-ctx.Done():
		case <-f.wake:
		case <-time.After(pollInterval):
		}
	}
}

// watchNetlink wakes Run for every message in the given netlink multicast groups, until stop is
// called.
func (f *Forwarder) watchNetlink(family int, groups uint32) (stop func()) {
	conn, err := netlink.Dial(family, &netlink.Config{Groups: groups})
	if err != nil {
		return func() {} // polling still notices changes
	}

	var reader sync.WaitGroup
	reader.Go(func() {
		for {
			if _, err := conn.Receive(); err != nil && !errors.Is(err, unix.ENOBUFS) {
				return
			}
			f.wakeRun()
		}
	})

	return func() {
		conn.Close()
		reader.Wait()
	}
}

// kernelState records the changes that have been made to the kernel.
type kernelState struct {
	cfg            Config
	sysctls        *switches
	routedPrefixes []netip.Prefix // the virtual prefixes that are routed to the tunnel
	// rules is the script that was loaded last, and generation is the kernel's ruleset generation
	// after that load. otherTables are the nftables tables of other programs at that time.
	rules       string
	generation  uint32
	otherTables []*table
}

// converge sets up the table, the sysctls and the routes for a plan. It returns the firewalls that
// drop the forwarded packets.
func (k *kernelState) converge(ctx context.Context, plan *kernelPlan) ([]Block, error) {
	if findProgram("nft") == "" {
		return nil, ErrNoNft
	}
	host, err := readTopology(k.cfg.Device)
	if err != nil {
		return nil, err
	}

	lans, virtual := plan.lanPrefixes()
	served := slices.Concat(lans, plan.exit)
	forwarded := traffic{k.cfg.Device, host.interfacesFor(served), served, slices.Concat(lans, plan.overlay)}
	k.sysctls.claimNeeded(host.interfacesFor(ipv4.filterPrefixes(served)), len(ipv6.filterPrefixes(served)) > 0)

	// Reload the table if its rules have changed, or if anybody has changed any table.
	rules := rulesetScript(k.cfg.Device, plan, host, k.sysctls.owned)
	if generation := rulesetGeneration(); rules != k.rules || generation != k.generation {
		if _, err := runProgram(ctx, rules, "nft", "-f", "-"); err != nil {
			return nil, errors.Join(fmt.Errorf("load the rules: %w", err), k.sysctls.turnOff())
		}
		k.rules = rules
		// Our own load has raised the generation by one. Any further rise is another program's
		// change.
		k.generation = generation + 1
		k.otherTables = nftTables(ctx)
	}

	if err := k.sysctls.turnOn(); err != nil {
		return nil, fmt.Errorf("turn on forwarding: %w", err)
	}
	if err := syncVirtualRoutes(k.cfg.Device, k.routedPrefixes, virtual); err != nil {
		return nil, err
	}
	k.routedPrefixes = virtual

	var blocks []Block
	for _, t := range slices.Concat(k.otherTables, legacyTables(ctx)) {
		blocks = append(blocks, t.findBlocks(forwarded)...)
	}
	return blocks, nil
}

func (k *kernelState) undoChanges(ctx context.Context) error {
	if !k.sysctls.inUse {
		return nil
	}

	// An error is harmless, because the routes disappear with the tunnel's interface.
	_ = syncVirtualRoutes(k.cfg.Device, k.routedPrefixes, nil)
	k.rules = ""
	k.routedPrefixes = nil

	if err := k.sysctls.turnOff(); err != nil {
		return err // keep the table, which stops the machine from being a router
	}
	if _, err := runProgram(ctx, "add "+ourTable+"\ndelete "+ourTable+"\n", "nft", "-f", "-"); err != nil {
		return err
	}
	return k.sysctls.removeJournal()
}

// lanPrefixes returns the real and the virtual prefixes of the plan's LANs.
func (p *kernelPlan) lanPrefixes() (lans, virtual []netip.Prefix) {
	for _, r := range p.routes {
		lans = append(lans, r.Prefix)
		virtual = append(virtual, r.Virtual)
	}
	return lans, virtual
}
