package lan

import (
	"net/netip"
	"sync"
	"time"

	"golang.org/x/time/rate"
)

// These limit the received datagrams per second, from one source and in total, and the number of
// sources that are tracked.
const (
	perSourceRate, perSourceBurst = 20, 40
	totalRate, totalBurst         = 500, 1000
	maxSources                    = 1024
)

// sourceLimiter rate-limits received datagrams by source address.
type sourceLimiter struct {
	mu      sync.Mutex
	total   *rate.Limiter
	sources map[netip.Addr]*rate.Limiter
}

func newSourceLimiter() *sourceLimiter {
	return &sourceLimiter{total: rate.NewLimiter(totalRate, totalBurst), sources: map[netip.Addr]*rate.Limiter{}}
}

func (s *sourceLimiter) allow(from netip.Addr, now time.Time) bool {
	s.mu.Lock()
	defer s.mu.Unlock()

	l := s.sources[from]
	if l == nil {
		if len(s.sources) >= maxSources {
			clear(s.sources)
		}
		l = rate.NewLimiter(perSourceRate, perSourceBurst)
		s.sources[from] = l
	}

	return l.AllowN(now, 1) && s.total.AllowN(now, 1)
}
