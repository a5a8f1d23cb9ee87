package lan

import (
	"net/netip"
	"time"

	"golang.org/x/time/rate"

	"warren/internal/throttle"
)

// These limit the received datagrams per second, from one source and in total, and the number of
// sources that are tracked.
const (
	perSourceRate, perSourceBurst = 20, 40
	totalRate, totalBurst         = 500, 1000
	maxSources                    = 1024
)

// newSourceLimiter returns the limiter of received datagrams. It goes by whole addresses, since all
// IPv6 machines of a LAN share one network.
func newSourceLimiter() *throttle.Limiter[netip.Addr] {
	return &throttle.Limiter[netip.Addr]{
		Interval: time.Second / perSourceRate, Burst: perSourceBurst, MaxKeys: maxSources,
		Total: rate.NewLimiter(totalRate, totalBurst),
	}
}
