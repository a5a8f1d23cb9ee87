//go:build unix && !linux

package holder

// sameUser trusts nobody: there is no holder on this system.
func sameUser(uintptr) bool { return false }
