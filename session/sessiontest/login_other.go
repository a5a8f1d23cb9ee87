//go:build !linux

package sessiontest

// PlainLogin does nothing here. On Linux it hides the user's shell profiles from tests.
func PlainLogin() {}
