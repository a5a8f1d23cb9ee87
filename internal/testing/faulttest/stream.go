package faulttest

import (
	"bytes"
	"net"
	"time"
)

// Stream returns the two ends of an in-memory connection. Each write arrives after the duration
// that delay returns, but never before an earlier write.
//
// delay is called from two goroutines. These goroutines exit once an end of the connection is
// closed and all written data has arrived, so a test in virtual time has to wait that long.
func Stream(delay func() time.Duration) (a, b net.Conn) {
	a, behindA := net.Pipe()
	b, behindB := net.Pipe()
	go forwardDelayed(behindA, behindB, delay)
	go forwardDelayed(behindB, behindA, delay)
	return a, b
}

// forwardDelayed copies data in one direction. Each chunk is delayed by its own timer, and then
// waits until the previous chunk has been delivered.
func forwardDelayed(from, to net.Conn, delay func() time.Duration) {
	lastDone := make(chan struct{})
	close(lastDone)

	for buf := make([]byte, 1200); ; {
		n, err := from.Read(buf)
		data := bytes.Clone(buf[:n])
		previousDone := lastDone
		done := make(chan struct{})
		lastDone = done

		time.AfterFunc(delay(), func() {
			defer close(done)
			<-previousDone
			if err != nil {
				_ = to.Close()
				return
			}
			_, _ = to.Write(data) // fails only if the reader has gone
		})
		if err != nil {
			return
		}
	}
}
