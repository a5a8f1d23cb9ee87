package winpkg

import (
	"cmp"
	"strconv"
	"strings"
)

// CompareDotted compares versions such as 1.10.2 number by number, and returns -1, 0 or 1. Missing
// numbers count as 0.
func CompareDotted(a, b string) (order int) {
	for order == 0 && a+b != "" {
		var x, y string
		x, a, _ = strings.Cut(a, ".")
		y, b, _ = strings.Cut(b, ".")
		m, _ := strconv.Atoi(x)
		n, _ := strconv.Atoi(y)
		order = cmp.Compare(m, n)
	}
	return order
}
