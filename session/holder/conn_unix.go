//go:build unix

package holder

import (
	"errors"
	"net"
	"syscall"
)

// unixSocket is the connection between node and holder on Unix. raw allows non-blocking writes.
type unixSocket struct {
	*net.UnixConn
	raw syscall.RawConn
}

// newConn wraps a socket if its peer runs as the same user as this process, and otherwise closes
// it.
func newConn(socket *net.UnixConn) (*Conn, error) {
	trusted := false
	raw, err := socket.SyscallConn()
	if err == nil {
		err = raw.Control(func(fd uintptr) { trusted = sameUser(fd) })
	}
	if !trusted {
		return nil, errors.Join(errors.New("node and holder run as different users"), err, socket.Close())
	}

	return connOver(unixSocket{socket, raw}), nil
}

func (s unixSocket) writeNow(p []byte) (n int) {
	_ = s.raw.Control(func(fd uintptr) { n, _ = syscall.Write(int(fd), p) })
	return max(n, 0)
}
