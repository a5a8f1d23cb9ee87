//go:build !linux

package wayland

import "warren/session/screen/x11"

// Backend has no displays on this system.
type Backend struct{ *x11.Backend }

// New makes the backend.
func New(Config) *Backend { return &Backend{x11.New(x11.Config{})} }

// RunHelper is for other systems.
func RunHelper([]string) (code int, ours bool) { return 0, false }
