package throttle

import (
	"fmt"
	"testing"
	"time"
)

func TestManyAddressesGetBoundedAttempts(t *testing.T) {
	for format, want := range map[string]int{"[2001:db8::%x]:1": 3, "192.0.2.1:%d": 3, "[2001:db8:%x::1]:1": 3 * bucketCount} {
		limiter := Limiter{Interval: time.Hour, Burst: 3}
		allowed := 0
		for i := range 50_000 {
			if limiter.Bucket(fmt.Sprintf(format, i)).Allow() {
				allowed++
			}
		}
		if allowed != want || len(limiter.buckets) > bucketCount {
			t.Errorf("%s gets %d attempts in %d buckets, want %d", format, allowed, len(limiter.buckets), want)
		}
	}
}
