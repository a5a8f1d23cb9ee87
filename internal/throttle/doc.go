// Package throttle limits how often each address, member or user may do something.
//
// A Limiter has a token bucket for each key. To limit its memory, it remembers only the most
// recently used keys. An attacker with more addresses than that escapes the limit per key, so a
// Limiter for guesses at a short secret also sets a Total.
//
// Tailscale's keyed limiter is not suitable here, because it cannot be checked without using up a
// token. A limit that counts only failures needs such a check.
package throttle
