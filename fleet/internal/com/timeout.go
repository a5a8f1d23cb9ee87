package com

import (
	"fmt"
	"os"
	"sync"
	"time"
)

const (
	// Timeout is how long a call to Windows may take. It equals WMI's own limit for connecting.
	Timeout = 2 * time.Minute
	// maxRunning limits the calls of one name that have not returned, since each of them holds a
	// thread.
	maxRunning = 3
)

//nolint:gochecknoglobals // the threads are the process's
var running struct {
	sync.Mutex
	// calls maps a name given to WithTimeout to the number of its unfinished calls.
	calls map[string]int
}

// addRunning adds delta to the number of running calls of a name. It reports false, and changes
// nothing, if the number would exceed maxRunning.
func addRunning(name string, delta int) bool {
	running.Lock()
	defer running.Unlock()
	if running.calls[name]+delta > maxRunning {
		return false
	}

	if running.calls == nil {
		running.calls = map[string]int{}
	}
	running.calls[name] += delta
	return true
}

// WithTimeout returns the result of call, or os.ErrDeadlineExceeded after Timeout. A call that has
// timed out goes on in the background. While three calls of the same name are still running, the
// next one fails at once.
func WithTimeout[T any](name string, call func() (T, error)) (T, error) {
	var value, zero T
	if !addRunning(name, 1) {
		return zero, timeoutError{}
	}

	done := make(chan error, 1)
	go func() { // a call cannot be cancelled, so it may be left behind
		var err error
		value, err = call()
		addRunning(name, -1)
		done <- err
	}()

	select {
	case err := <-done:
		return value, err
	case <-time.After(Timeout):
		return zero, timeoutError{}
	}
}

type timeoutError struct{}

func (timeoutError) Error() string {
	return fmt.Sprintf("no answer in %.0f minutes; if this lasts, restart the machine", Timeout.Minutes())
}

func (timeoutError) Unwrap() error { return os.ErrDeadlineExceeded }
