// Package presence tracks which machines are online, and connects to them.
//
//	gossip (who is up) ------+
//	pings (by which path) ---+--> Tracker --> Sight, Path
//	gateways (their clients) +
//
// Gossip arrives unasked. Peers and gateways are queried only on demand, and callers share a recent
// result. A machine about which there is no evidence is reported as unknown, not asked or
// inaccessible, and never as online or offline.
//
// The package starts no goroutine that outlives a call, except for the first round of pings, which
// ends within seconds.
package presence
