//go:build race

package harness

// Race reports whether this program is built with the race detector.
const Race = true
