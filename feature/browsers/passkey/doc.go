// Package passkey signs the technician's phones in to the console under the public name.
//
//	warren console pair --link with a token--> phone --new credential--> Register --> bearer
//	phone --Challenge, then the signed challenge--> SignIn --> bearer
//
// A passkey only signs in. The node still signs every session with the technician's key.
//
// A stranger's request leaves nothing in memory: challenges and bearers carry their own HMAC. Each
// passkey has its own key for bearers, so they outlast a restart and end with a sign-out or
// with the passkey.
// Attestation is not checked, since the token says who may add a passkey.
package passkey
