// Package restic runs the restic program against a repository that an http.Handler serves.
//
//	restic ── REST protocol, loopback, a password for this run ──> Handler
//
// The handler either serves a repository on the store's own machine, or is a proxy to the store.
// restic itself never sees the overlay, a bucket's credentials, or a token that stays valid after
// restic has ended.
//
// restic exits with 0 in several cases where it has not done all its work. A Result therefore also
// carries the errors that restic has printed about single files, and the caller decides what they
// mean.
package restic
