//go:build !linux

package loopback

import "fmt"

// Pin would bind this process's UDP sockets on a port to the loopback interface. It always fails
// here, because finding a library's sockets is implemented only for Linux.
func Pin(uint16) error {
	return fmt.Errorf("keep to loopback: %w", ErrUnsupported)
}
