//go:build race

package recovery

// scryptWorkFactor is lower with the race detector, which makes the usual key derivation take a
// minute on a busy machine. Such builds are for tests only.
const scryptWorkFactor = 12
