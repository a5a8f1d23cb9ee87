// Package throttle limits how often each address, member or user may do something.
//
// A Limiter has a token bucket for each key, and remembers the keys that were used last, which bounds
// its memory. Somebody with more addresses than it remembers escapes the limit for each, so a limit
// on guesses at a short secret also sets a total. Tailscale's keyed limiter does not serve here: it cannot be asked
// without being charged, which a limit on failures needs.
package throttle
