package node

import (
	"cmp"
	"context"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"warren/internal/retry"
	"warren/node/platform"
)

const (
	// resolveInterval is how often the host names in --public are resolved. A branch office's
	// address may change every night.
	resolveInterval = 5 * time.Minute
	// resolveRetry is the interval after a failure, and resolveTimeout limits one lookup.
	resolveRetry   = 15 * time.Second
	resolveTimeout = 5 * time.Second
)

// publicResolver turns the addresses and host names in --public into endpoints. It resolves names
// in the background, so that a node's start never waits for DNS.
type publicResolver struct {
	entries []string
	ports   []uint16 // UDP ports to add to each entry's own port
	lookUp  func(ctx context.Context, network, host string) ([]netip.Addr, error)
	log     *slog.Logger
	found   atomic.Pointer[[]netip.AddrPort]
}

func newPublicResolver(up platform.Config, log *slog.Logger) *publicResolver {
	p := &publicResolver{entries: up.Public, lookUp: net.DefaultResolver.LookupNetIP, log: log.With("part", "public")}
	if up.Loopback {
		p.entries = nil // useless on loopback, where no DNS query may leave the machine
	}
	if _, text, err := net.SplitHostPort(cmp.Or(up.Listen, platform.DefaultListen)); err == nil {
		if port, err := strconv.ParseUint(text, 10, 16); err == nil {
			p.ports = []uint16{uint16(port)}
		}
	}

	p.storeEndpoints(p.literalEndpoints())
	return p
}

// currentEndpoints returns the endpoints that are known so far.
func (p *publicResolver) currentEndpoints() []netip.AddrPort { return *p.found.Load() }

// storeEndpoints replaces the endpoints, and reports whether they have changed.
func (p *publicResolver) storeEndpoints(found []netip.AddrPort) bool {
	was := p.found.Swap(&found)
	return was == nil || !slices.Equal(*was, found)
}

// literalEndpoints returns the endpoints of the entries that are IP addresses.
func (p *publicResolver) literalEndpoints() []netip.AddrPort {
	out := []netip.AddrPort{}
	for _, entry := range p.entries {
		if a, err := netip.ParseAddrPort(entry); err == nil {
			out = p.appendEndpoints(out, a.Addr(), entry)
		}
	}
	return out
}

// appendEndpoints appends a with both the entry's port and the listen port. TCP port 443 may be
// forwarded to this machine while UDP arrives on the listen port.
func (p *publicResolver) appendEndpoints(out []netip.AddrPort, a netip.Addr, entry string) []netip.AddrPort {
	ports := slices.Clone(p.ports)
	if _, text, err := net.SplitHostPort(entry); err == nil {
		if port, err := strconv.ParseUint(text, 10, 16); err == nil {
			ports = append([]uint16{uint16(port)}, ports...)
		}
	}

	for _, port := range ports {
		if at := netip.AddrPortFrom(a.Unmap(), port); !slices.Contains(out, at) {
			out = append(out, at)
		}
	}
	return out
}

// run resolves the names periodically until ctx ends, and calls changed when the endpoints change.
func (p *publicResolver) run(ctx context.Context, changed func()) error {
	if len(publicNames(p.entries)) == 0 {
		return nil
	}

	for {
		wait := resolveInterval
		found, ok := p.resolveAll(ctx)
		if !ok {
			wait = resolveRetry
		} else if p.storeEndpoints(found) {
			changed()
		}
		if !retry.Pause(ctx, retry.Jitter(wait)) {
			return nil
		}
	}
}

// resolveAll returns the endpoints of all entries. ok is false if any lookup failed; the caller
// then keeps the previous endpoints.
func (p *publicResolver) resolveAll(ctx context.Context) (found []netip.AddrPort, ok bool) {
	found = p.literalEndpoints()
	ok = true
	for _, entry := range p.entries {
		host, _, err := net.SplitHostPort(entry)
		if err != nil {
			continue
		}
		if _, err := netip.ParseAddr(host); err == nil {
			continue
		}

		lookupCtx, cancel := context.WithTimeout(ctx, resolveTimeout)
		addrs, err := p.lookUp(lookupCtx, "ip", strings.TrimSuffix(host, "."))
		cancel()
		if err != nil {
			p.log.Info("public name was not found", "err", err)
			ok = false
			continue
		}

		slices.SortFunc(addrs, netip.Addr.Compare)
		for _, a := range addrs[:min(len(addrs), 4)] {
			found = p.appendEndpoints(found, a, entry)
		}
	}
	return found, ok
}
