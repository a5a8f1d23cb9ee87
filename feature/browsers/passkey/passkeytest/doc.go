// Package passkeytest has a fake of a phone with a passkey, whose answers a test can falsify. The
// story "oncall" of the console signs in with Chromium's own authenticator.
package passkeytest
