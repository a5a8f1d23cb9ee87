package faulttest

import (
	"math/rand/v2"
	"os"
	"strconv"
	"testing"
)

// Rand gives any test random numbers that follow from the seed in the environment, or
// from a new seed where none is set. A test that fails tells how to replay it.
func Rand(t testing.TB) *rand.Rand {
	t.Helper()
	return rand.New(rand.NewPCG(seedOf(t), 0))
}

func seedOf(t testing.TB) uint64 {
	t.Helper()
	seed := rand.Uint64()
	if text := os.Getenv(Seed); text != "" {
		var err error
		seed, err = strconv.ParseUint(text, 10, 64)
		if err != nil {
			t.Fatalf("%s=%q is no seed", Seed, text)
		}
	}
	t.Cleanup(func() {
		if !t.Failed() {
			return
		}
		form := " LONG=1"
		if testing.Short() {
			form = ""
		}
		t.Logf("replay: %s=%d make quick PKG=./FOLDER RUN=%s%s", Seed, seed, t.Name(), form)
	})
	return seed
}
