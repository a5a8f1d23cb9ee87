package engine

import (
	"cmp"
	"errors"
	"net"
	"net/netip"
	"os"
	"sync/atomic"
	"syscall"

	"gvisor.dev/gvisor/pkg/tcpip"
	"gvisor.dev/gvisor/pkg/tcpip/adapters/gonet"
	"gvisor.dev/gvisor/pkg/tcpip/header"
	gstack "gvisor.dev/gvisor/pkg/tcpip/stack"
)

// The sockets of gVisor, the userspace IP stack, return errors of their own. The wrappers in this
// file translate them into the errors that callers expect from package net: net.ErrClosed after
// Close, os.ErrDeadlineExceeded, ECONNREFUSED and ECONNRESET.

type userListener struct {
	*gonet.TCPListener
	ip     *gstack.Stack
	closed atomic.Bool
}

func (l *userListener) Accept() (net.Conn, error) {
	c, err := l.TCPListener.Accept()
	if err != nil {
		return nil, translateError("accept", "tcp", &l.closed, err)
	}

	tcp, ok := c.(*gonet.TCPConn)
	if !ok {
		return c, nil
	}
	return newUserConn(tcp, l.ip), nil
}

func (l *userListener) Close() error {
	if l.closed.Swap(true) {
		return nil
	}
	l.Shutdown() // wakes Accept; Close alone does not
	return l.TCPListener.Close()
}

type userConn struct {
	*gonet.TCPConn
	ip           *gstack.Stack
	remote       net.Addr
	closed       atomic.Bool
	resetOnClose atomic.Bool
}

func newUserConn(c *gonet.TCPConn, ip *gstack.Stack) *userConn {
	return &userConn{TCPConn: c, ip: ip, remote: cmp.Or(c.RemoteAddr(), net.Addr(&net.TCPAddr{}))}
}

// RemoteAddr never returns nil, unlike gonet's method after a reset. It returns the zero address if
// the reset came before the connection was accepted.
func (c *userConn) RemoteAddr() net.Addr { return c.remote }

// SetLinger with 0 makes Close reset the connection.
func (c *userConn) SetLinger(seconds int) error {
	c.resetOnClose.Store(seconds == 0)
	return nil
}

// sendReset aborts the connection. gonet does not expose its endpoint, so it is looked up in the
// stack.
func (c *userConn) sendReset() {
	local, _ := c.LocalAddr().(*net.TCPAddr)
	remote, _ := c.TCPConn.RemoteAddr().(*net.TCPAddr)
	if local == nil || remote == nil {
		return
	}

	if ep := findTCPEndpoint(c.ip, local.AddrPort(), remote.AddrPort()); ep != nil {
		if _, err := ep.GetRemoteAddress(); err == nil { // otherwise ep is the port's listener
			ep.Abort()
		}
	}
}

// findTCPEndpoint returns the connection between two ports, or else the listener on the local port,
// or nil.
func findTCPEndpoint(ip *gstack.Stack, local, remote netip.AddrPort) tcpip.Endpoint {
	localAddr := fullAddress(local)
	remoteAddr := fullAddress(remote)
	id := gstack.TransportEndpointID{LocalAddress: localAddr.Addr, LocalPort: localAddr.Port, RemoteAddress: remoteAddr.Addr, RemotePort: remoteAddr.Port}
	found, _ := ip.FindTransportEndpoint(protocolOf(local.Addr()), header.TCPProtocolNumber, id, nic).(tcpip.Endpoint)
	return found
}

func (c *userConn) Read(b []byte) (int, error) {
	n, err := c.TCPConn.Read(b)
	return n, translateError("read", "tcp", &c.closed, err)
}

func (c *userConn) Write(b []byte) (int, error) {
	n, err := c.TCPConn.Write(b)
	return n, translateError("write", "tcp", &c.closed, err)
}

func (c *userConn) Close() error {
	if c.closed.Swap(true) {
		return nil
	}

	if c.resetOnClose.Load() {
		c.sendReset()
	}
	return c.TCPConn.Close()
}

// userPacketConn serves as net.PacketConn and, when it is connected, as
// net.Conn.
type userPacketConn struct {
	*gonet.UDPConn
	closed atomic.Bool
}

func (c *userPacketConn) Read(b []byte) (int, error) {
	n, err := c.UDPConn.Read(b)
	return n, translateError("read", "udp", &c.closed, err)
}

func (c *userPacketConn) Write(b []byte) (int, error) {
	n, err := c.UDPConn.Write(b)
	return n, translateError("write", "udp", &c.closed, err)
}

func (c *userPacketConn) ReadFrom(b []byte) (int, net.Addr, error) {
	n, from, err := c.UDPConn.ReadFrom(b)
	return n, from, translateError("read", "udp", &c.closed, err)
}

// WriteTo accepts IPv4 addresses in both their 4-byte and their 16-byte form.
func (c *userPacketConn) WriteTo(b []byte, to net.Addr) (int, error) {
	u, ok := to.(*net.UDPAddr)
	if !ok || u == nil {
		return 0, &net.OpError{Op: "write", Net: "udp", Addr: to, Err: syscall.EINVAL}
	}

	if ip4 := u.IP.To4(); ip4 != nil {
		u = &net.UDPAddr{IP: ip4, Port: u.Port}
	}
	n, err := c.UDPConn.WriteTo(b, u)
	return n, translateError("write", "udp", &c.closed, err)
}

func (c *userPacketConn) Close() error {
	if c.closed.Swap(true) {
		return nil
	}
	return c.UDPConn.Close()
}

func translateError(op, network string, closed *atomic.Bool, err error) error {
	if err == nil {
		return nil
	}

	var timeout net.Error
	cause := err
	var opErr *net.OpError
	if errors.As(err, &opErr) {
		cause = opErr.Err
	}

	switch {
	case closed.Load():
		cause = net.ErrClosed
	case errors.As(err, &timeout) && timeout.Timeout():
		cause = os.ErrDeadlineExceeded
	case cause.Error() == (&tcpip.ErrConnectionRefused{}).String():
		cause = syscall.ECONNREFUSED
	case cause.Error() == (&tcpip.ErrConnectionReset{}).String():
		cause = syscall.ECONNRESET
	default:
		return err // notably io.EOF
	}
	return &net.OpError{Op: op, Net: network, Err: cause}
}
