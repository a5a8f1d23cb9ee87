//go:build !race

package recovery

// scryptWorkFactor is the cost of deriving a backup's key from its passphrase, as a power of two.
const scryptWorkFactor = 18
