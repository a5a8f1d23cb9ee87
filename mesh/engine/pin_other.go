//go:build !windows

package engine

import "warren/mesh/internal/loopback"

// pinToLoopback confines the tunnel's UDP sockets on port to this machine.
func (*Engine) pinToLoopback(port uint16) error { return loopback.Pin(port) }
