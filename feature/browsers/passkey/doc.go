// Package passkey signs the technician's phones in to the console under the public name.
//
//	warren console pair --link with a token--> phone --new credential--> Register --> bearer
//	phone --Challenge, then the signed challenge--> SignIn --> bearer
//
// A passkey is used only to sign in. The node still signs every session with the technician's key.
//
// A stranger's request leaves nothing in memory, because challenges and bearer tokens carry their
// own HMAC. Each passkey has its own stored HMAC key for bearer tokens. The tokens therefore
// outlast a restart of the node, and become invalid when the phone signs out or the passkey is
// removed.
//
// WebAuthn attestation is not checked, because the token in the pairing link decides who may add a
// passkey.
package passkey
