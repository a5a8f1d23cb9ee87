// Package relaytest is a relay's client for tests and benchmarks that run no tunnel engine.
package relaytest
