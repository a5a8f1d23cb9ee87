package host

import (
	"net/http"
	"time"

	"warren/node/caller"
)

// Console is the web console, as a technician's node serves it to the internet under a public DNS
// name.
type Console interface {
	// Outside returns the handler for browsers outside the mesh. It serves the guest's page, and a
	// small part of the console for users who have signed in. The caller must have terminated TLS
	// and checked the request's host.
	Outside(SignIns) http.Handler
}

// SignIns decides who may use the console from outside.
type SignIns interface {
	// Offered reports whether anybody could sign in or pair a passkey now.
	Offered() bool
	// Check returns the sign-in that a bearer token belongs to. ok is false if the token is not
	// valid.
	Check(token string) (_ SignIn, ok bool)
}

// SignIn describes a user who has signed in from outside with a passkey.
type SignIn struct {
	Passkey caller.Passkey
	// UID is the local user on whose behalf the requests are made.
	UID     int
	Expires time.Time
}
