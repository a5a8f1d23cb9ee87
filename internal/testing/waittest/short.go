package waittest

import (
	"flag"
	"runtime"
	"strconv"
	"testing"
)

// Long skips a test in the short form (go test -short, which make test runs). It is
// for a test that takes many seconds or compiles a program. make full runs it.
func Long(t testing.TB) {
	t.Helper()
	if testing.Short() {
		t.Skip("a long test, which make full runs")
	}
}

// Rounds is how often a test repeats something, in the short form and in the long one.
func Rounds[N any](short, long N) N {
	if testing.Short() {
		return short
	}
	return long
}

// Together lets at least n parallel tests run at a time, where go test would run one
// for each processor. TestMain calls it in a package whose tests mostly wait, before
// the flags are parsed, so that -parallel on the command line still decides.
func Together(n int) {
	if err := flag.Set("test.parallel", strconv.Itoa(max(n, runtime.GOMAXPROCS(0)))); err != nil {
		panic(err) // not called from a test program
	}
}
