package waittest

import (
	"flag"
	"runtime"
	"strconv"
	"testing"
)

// Long skips the test under go test -short, which make test uses. It is for tests that take many
// seconds or compile a program. make full runs them.
func Long(t testing.TB) {
	t.Helper()
	if testing.Short() {
		t.Skip("a long test, which make full runs")
	}
}

// Rounds returns short under go test -short, and long otherwise. A test uses it to choose how often
// it repeats something.
func Rounds[N any](short, long N) N {
	if testing.Short() {
		return short
	}
	return long
}

// SetMinParallel lets at least n parallel tests run at a time, where go test would run one for each
// processor. It is for packages whose tests mostly wait. TestMain calls it before the flags are
// parsed, so that -parallel on the command line still overrides it.
func SetMinParallel(n int) {
	if err := flag.Set("test.parallel", strconv.Itoa(max(n, runtime.GOMAXPROCS(0)))); err != nil {
		panic(err) // not called from a test program
	}
}
