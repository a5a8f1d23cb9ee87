//go:build !unix

package login

// Runtime sets nothing, because this system has no per-user runtime folder or session bus.
func (Variables) Runtime(uint32) {}
