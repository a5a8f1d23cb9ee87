// Package passkeytest provides a fake phone with a passkey. A test can change the phone's fields to
// make its answers wrong. The console's browser test "oncall" does not use this fake, but signs in
// with Chromium's own authenticator.
package passkeytest
