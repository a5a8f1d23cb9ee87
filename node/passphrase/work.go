//go:build !race

package passphrase

// workFactor is the scrypt cost of one guess at a passphrase, as a power of two.
const workFactor = 18
