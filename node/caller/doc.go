// Package caller identifies who made a request, and decides which keys they may use.
//
// A listener authenticates its caller and records them in the request's context: a local user with
// As, another machine through package peertls. Handlers read the caller from the context, and never
// look at addresses or certificates.
//
// Keys hands the technician's key to a local user, who signs requests with it. The affected
// machines verify each signed request again, so a mistake here grants nothing. A key with a
// passphrase is available only while it is unlocked. Requests that need no signature use Keys.Who,
// which also works while the key is locked.
package caller
