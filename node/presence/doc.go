// Package presence tells which machines are up, and reaches them.
//
//	gossip (who is up) ------+
//	pings (by which path) ---+--> Tracker --> Sight, Path
//	gateways (their clients) +
//
// Gossip arrives by itself. Peers and gateways are asked only when somebody wants to
// know, and callers share a recent answer. A machine that was not seen is reported as
// unknown, not asked or out of reach, and never as online or offline.
//
// It starts no goroutine that outlives a call, but for the first look at the peers,
// which ends within seconds.
package presence
