package host

import (
	"net/http"
	"time"

	"warren/node/caller"
)

// Console serves pages under the public name of a technician's node.
type Console interface {
	// Outside returns the guest's page, and a small part of the console for those who have signed
	// in. The caller has ended TLS, and checked the request's host.
	Outside(SignIns) http.Handler
}

// SignIns decides who may use the console from outside.
type SignIns interface {
	// Offered reports whether anybody could sign in or pair a passkey now.
	Offered() bool
	Check(bearer string) (_ SignIn, ok bool)
}

// SignIn is what a valid bearer from outside stands for.
type SignIn struct {
	Passkey caller.Passkey
	// UID is the local user for whom it acts.
	UID     int
	Expires time.Time
}
