package benchmesh

import (
	"slices"
	"testing"
)

func TestAQuantileIsOneOfTheValuesAndRoundsUp(t *testing.T) {
	for _, c := range []struct {
		values  []float64
		p, want float64
	}{
		{nil, 0.5, 0},
		{[]float64{9, 1, 5}, 0, 1},
		{[]float64{9, 1, 5}, 0.5, 5},
		{[]float64{9, 1, 5}, 0.95, 9},
		{[]float64{9, 1, 5}, 1, 9},
	} {
		before := slices.Clone(c.values)
		if got := Quantile(c.values, c.p); got != c.want || !slices.Equal(c.values, before) {
			t.Errorf("quantile %g of %v is %g, want %g; the values are now %v", c.p, before, got, c.want, c.values)
		}
	}
	// docs/measured/backups.md says: "Of two runs, the slower one counts as the median."
	if got := Median([]int{8, 2}); got != 8 {
		t.Errorf("the median of 8 and 2 is %d", got)
	}
}
