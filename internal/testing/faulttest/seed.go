package faulttest

import (
	"math/rand/v2"
	"os"
	"strconv"
	"testing"
)

// Rand returns a random number generator for any test. It uses the seed in the environment, or a
// new seed if none is set. If the test fails, it logs the command that replays it.
func Rand(t testing.TB) *rand.Rand {
	t.Helper()
	return rand.New(rand.NewPCG(chooseSeed(t), 0))
}

func chooseSeed(t testing.TB) uint64 {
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
		longFlag := " LONG=1"
		if testing.Short() {
			longFlag = ""
		}
		t.Logf("replay: %s=%d make quick PKG=./FOLDER RUN=%s%s", Seed, seed, t.Name(), longFlag)
	})
	return seed
}
