//go:build !linux && !darwin

package files

import (
	"errors"
	"net"
	"os"
)

// RunHelper never applies: this system does not serve files yet.
func RunHelper([]string) (code int, ours bool) { return 0, false }

func socketPair() (net.Conn, *os.File, error) { return nil, nil, errors.ErrUnsupported }
