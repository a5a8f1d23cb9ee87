//go:build unix

package platform

import (
	"errors"
	"os"
	"runtime"
	"syscall"
)

// AddrInUse reports whether err says that another program has the port.
func AddrInUse(err error) bool { return errors.Is(err, syscall.EADDRINUSE) }

// MayTun reports whether this process may ask for a TUN device. Only an attempt shows whether it
// gets a working one.
func MayTun() bool { return runtime.GOOS == "linux" && os.Geteuid() == 0 }
