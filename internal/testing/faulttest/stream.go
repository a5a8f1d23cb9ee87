package faulttest

import (
	"bytes"
	"net"
	"time"
)

// Stream returns the two ends of a connection in memory, on which each write arrives in order
// after what delay returns. delay is called from two goroutines. They end once an end is
// closed and all that was written has arrived, so a test in virtual time has to wait that long.
func Stream(delay func() time.Duration) (a, b net.Conn) {
	a, behindA := net.Pipe()
	b, behindB := net.Pipe()
	go carry(behindA, behindB, delay)
	go carry(behindB, behindA, delay)
	return a, b
}

func carry(from, to net.Conn, delay func() time.Duration) {
	earlier := make(chan struct{})
	close(earlier)
	for buf := make([]byte, 1200); ; {
		n, err := from.Read(buf)
		data := bytes.Clone(buf[:n])
		turn := earlier
		done := make(chan struct{})
		earlier = done
		time.AfterFunc(delay(), func() {
			defer close(done)
			<-turn
			if err != nil {
				_ = to.Close()
				return
			}
			_, _ = to.Write(data) // it fails where the reader has gone
		})
		if err != nil {
			return
		}
	}
}
