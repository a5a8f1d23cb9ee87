//go:build !linux

package executable

// Noexec is false on this system.
func Noexec(string) bool { return false }
