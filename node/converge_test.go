package node

import (
	"testing"
	"time"
)

func TestAPlanIsOutdatedByTheWallClock(t *testing.T) {
	t.Parallel()
	at := func(minute int) time.Time { return time.Unix(1e9, 0).Add(time.Duration(minute) * time.Minute) }
	for what, test := range map[string]struct {
		now, vouchedThen, vouched int
		want                      bool
	}{
		"before its end":                       {9, 0, 9, false},
		"after a sleep":                        {10, 0, 0, true},
		"the clock was set back":               {-1, 0, 0, true},
		"the controllers have reached its end": {5, 0, 10, true},
		"it was made knowing that":             {5, 10, 10, false},
	} {
		if got := isPlanExpired(at(10), at(0), at(test.now), at(test.vouchedThen), at(test.vouched)); got != test.want {
			t.Errorf("%s: %v", what, got)
		}
	}
}
