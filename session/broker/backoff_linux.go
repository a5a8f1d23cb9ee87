package broker

import (
	"net"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// tcpRTOMax is TCP_RTO_MAX_MS, which Linux has from 6.15.
	tcpRTOMax = 44
	// tcpUserTimeout is how long data may stay unacknowledged. Linux would otherwise derive the
	// timeout from the back-off, and give up within half a minute.
	tcpUserTimeout = time.Hour
)

// boundBackOff limits the retransmission back-off of a kernel TCP connection, so that the
// connection resumes within maxRetransmitDelay after an outage.
func boundBackOff(c net.Conn) {
	socket, ok := c.(syscall.Conn)
	if !ok {
		return
	}

	if raw, err := socket.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) {
			if unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, tcpRTOMax, int(maxRetransmitDelay.Milliseconds())) == nil {
				_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(tcpUserTimeout.Milliseconds()))
			}
		})
	}
}
