package rule

import (
	"fmt"
	"math"
	"testing"
	"time"
)

func TestReach(t *testing.T) {
	for expr, want := range map[string]time.Duration{
		`b offset 1d`:                               0,
		`a + max_over_time(a[2h] offset 1h)`:        3*time.Hour + time.Minute,
		`max_over_time(rate(a[1h])[1d:] offset 1h)`: 26*time.Hour + time.Minute,
		`count({__name__=~"a|b"} offset 1h)`:        time.Hour + time.Minute,
		`count({site="oslo"} offset 1h)`:            time.Hour + time.Minute,
		`a @ 5`:                                     math.MaxInt64,
	} {
		file, err := Parse(fmt.Appendf(nil, "groups: [{name: g, query_offset: 1m, rules: [{alert: A, expr: %q}]}]", expr))
		if err != nil {
			t.Fatal(err)
		}
		if got := file.Lookback("a"); got != want {
			t.Errorf("%s reaches %s back, want %s", expr, got, want)
		}
	}
}
