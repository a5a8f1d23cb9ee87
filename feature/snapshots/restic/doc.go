// Package restic runs the restic program against a repository that an http.Handler serves.
//
//	restic ── REST protocol, loopback, a password for this run ──> Handler
//
// The handler is a store's own repository, or a proxy to the store. restic itself never sees the
// overlay, a bucket's credentials or a token that outlives it.
//
// restic exits with 0 in several cases where it has not done all its work. So a Result also carries
// the errors that restic has printed, its complaints, and the caller decides what they mean.
package restic
