package throttle

import (
	"cmp"
	"sync"
	"time"

	"github.com/hashicorp/golang-lru/simplelru"
	"golang.org/x/time/rate"
)

// Limiter lets each key make Burst attempts at once, and one more after each Interval. It is safe
// for concurrent use.
type Limiter[Key comparable] struct {
	// Interval is zero if there is no limit per key.
	Interval time.Duration
	Burst    int
	// MaxKeys is how many keys are remembered, 4,096 by default.
	MaxKeys int
	// Total, unless nil, limits the attempts of all keys together. An attempt that exceeds its
	// key's limit does not count towards Total.
	Total *rate.Limiter

	mu      sync.Mutex
	buckets *simplelru.LRU
}

// Allow counts an attempt, and reports whether it is within the limits.
func (l *Limiter[Key]) Allow(key Key) bool {
	return l.Bucket(key).Allow() && (l.Total == nil || l.Total.Allow())
}

// Exhausted reports whether Allow would return false. It does not count as an attempt.
func (l *Limiter[Key]) Exhausted(key Key) bool {
	return l.Interval > 0 && l.Bucket(key).Tokens() < 1 || l.Total != nil && l.Total.Tokens() < 1
}

// Bucket returns a key's own token bucket.
func (l *Limiter[Key]) Bucket(key Key) *rate.Limiter {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.buckets == nil {
		l.buckets, _ = simplelru.NewLRU(cmp.Or(l.MaxKeys, 4096), nil) // fails only for a size below 1
	}

	remembered, _ := l.buckets.Get(key)
	bucket, found := remembered.(*rate.Limiter)
	if !found {
		bucket = rate.NewLimiter(rate.Every(l.Interval), l.Burst)
		l.buckets.Add(key, bucket)
	}
	return bucket
}
