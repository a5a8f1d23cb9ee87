//go:build race

package passphrase

// workFactor is the scrypt cost, as a power of two. It is low here because the race detector makes
// the usual cost take a minute on a busy machine. Such builds are for tests only.
const workFactor = 12
