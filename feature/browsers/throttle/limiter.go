package throttle

import (
	"hash/maphash"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"warren/node/peertls"
)

const bucketCount = 256

// Limiter lets a source make Burst attempts at once, and one more after each Interval.
type Limiter struct {
	Interval time.Duration
	Burst    int

	mu      sync.Mutex
	seed    maphash.Seed
	buckets map[uint64]*rate.Limiter
}

// Bucket returns the bucket of a remote IP:PORT.
func (l *Limiter) Bucket(remote string) *rate.Limiter {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.buckets == nil {
		l.seed = maphash.MakeSeed()
		l.buckets = map[uint64]*rate.Limiter{}
	}
	index := maphash.Comparable(l.seed, peertls.SourceOf(remote)) % bucketCount
	if l.buckets[index] == nil {
		l.buckets[index] = rate.NewLimiter(rate.Every(l.Interval), l.Burst)
	}
	return l.buckets[index]
}
