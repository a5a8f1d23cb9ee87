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
	// stalled is how long data may wait in a connection. Linux would otherwise derive
	// that from the back-off, and give up within half a minute.
	stalled = time.Hour
)

// boundBackOff makes a connection of the kernel go on within resend after an outage.
func boundBackOff(c net.Conn) {
	socket, ok := c.(syscall.Conn)
	if !ok {
		return
	}
	if raw, err := socket.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) {
			if unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, tcpRTOMax, int(resend.Milliseconds())) == nil {
				_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(stalled.Milliseconds()))
			}
		})
	}
}
