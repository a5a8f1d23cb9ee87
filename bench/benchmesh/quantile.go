package benchmesh

import (
	"cmp"
	"slices"
)

// Quantile returns the value below which the share p of the values lies, for p from 0 to 1. It never
// interpolates: the result is one of the values, and between two it is the larger one. It returns the
// zero value if there are none, and does not reorder values.
func Quantile[T cmp.Ordered](values []T, p float64) T {
	if len(values) == 0 {
		var zero T
		return zero
	}
	sorted := slices.Sorted(slices.Values(values))
	return sorted[min(int(p*float64(len(sorted))), len(sorted)-1)]
}

// Median returns the middle value. Of an even number of values it returns the larger of the two in
// the middle, so of two times the slower one counts.
func Median[T cmp.Ordered](values []T) T { return Quantile(values, 0.5) }
