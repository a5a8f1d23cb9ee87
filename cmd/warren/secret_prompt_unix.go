//go:build unix

package main

import (
	"errors"
	"time"

	"golang.org/x/sys/unix"
)

// hasInput waits until a terminal has something to read. It uses select, since macOS cannot poll one.
func hasInput(fd int, wait time.Duration) bool {
	for {
		var readable unix.FdSet
		readable.Set(fd)
		timeout := unix.NsecToTimeval(wait.Nanoseconds())
		n, err := unix.Select(fd+1, &readable, nil, nil, &timeout)
		if !errors.Is(err, unix.EINTR) {
			return err == nil && n > 0
		}
	}
}
