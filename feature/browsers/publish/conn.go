package publish

import (
	"net"
	"net/netip"
	"sync"
)

// browserConn is a browser's connection that an ingress has passed on. Its RemoteAddr is the
// browser's address as reported by the ingress, rather than the ingress's own address.
type browserConn struct {
	net.Conn
	source  netip.AddrPort
	release func()
}

// newBrowserConn returns a connection that calls release when it is first closed.
func newBrowserConn(conn net.Conn, source netip.AddrPort, release func()) *browserConn {
	return &browserConn{Conn: conn, source: source, release: sync.OnceFunc(release)}
}

func (c *browserConn) RemoteAddr() net.Addr { return net.TCPAddrFromAddrPort(c.source) }

func (c *browserConn) Close() error {
	c.release()
	return c.Conn.Close()
}
