//go:build !linux

package executable

// Noexec always returns false on this system.
func Noexec(string) bool { return false }
