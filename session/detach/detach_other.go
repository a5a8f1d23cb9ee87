//go:build !linux

package detach

import "errors"

// Files just runs f, because every process on this system sees the same file system.
func Files(f func() error) error { return f() }

// WithoutLinks returns errors.ErrUnsupported, and does not call f.
func WithoutLinks([]string, func() error) error { return errors.ErrUnsupported }

// Writable always returns true, because a service has no mounts of its own on this system.
func Writable(string) (bool, error) { return true, nil }

// Programs identifies a session's processes. On Linux they are moved out of the node's service,
// into a systemd scope with the name Scope and the description Says.
type Programs struct {
	Scope, Says string
	Leader      int
	Mark        string
}

// Leave does nothing, because this system's service manager stops only the node itself.
func (Programs) Leave() error { return nil }

// Self does nothing, for the same reason as Leave.
func Self(string) error { return nil }

// Confine does nothing, for the same reason as Leave.
func Confine(int, string, string, int) error { return nil }
