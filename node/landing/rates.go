package landing

import (
	"net/netip"
	"sync"
	"time"

	"golang.org/x/time/rate"
)

const (
	// The limits on page requests from one address allow for reloads, and for an office behind one
	// NAT.
	pagesPerMinute = 60
	pageBurst      = 30
	// maxSources is how many addresses are tracked. Beyond that, all counts are reset.
	maxSources = 4096
	// ipv6PrefixBits is the prefix length by which IPv6 callers are counted, since the owner of one
	// address can use its whole /64.
	ipv6PrefixBits = 64
)

// addressLimiter limits the rate of requests from each address.
type addressLimiter struct {
	// An address may make burst requests at once, and then one in each gap.
	gap   time.Duration
	burst int

	mu      sync.Mutex
	sources map[netip.Addr]*rate.Limiter
}

// sourceOf returns the address that a caller is counted under.
func sourceOf(remote string) netip.Addr {
	at, _ := netip.ParseAddrPort(remote) // all invalid addresses are counted together
	from := at.Addr().Unmap().WithZone("")
	if from.Is6() {
		p, _ := from.Prefix(ipv6PrefixBits) // cannot fail for an IPv6 address
		from = p.Addr()
	}
	return from
}

func (a *addressLimiter) allow(remote string) bool {
	from := sourceOf(remote)
	a.mu.Lock()
	defer a.mu.Unlock()

	l := a.sources[from]
	if l == nil {
		if a.sources == nil || len(a.sources) >= maxSources {
			a.sources = map[netip.Addr]*rate.Limiter{}
		}
		l = rate.NewLimiter(rate.Every(a.gap), a.burst)
		a.sources[from] = l
	}
	return l.Allow()
}
