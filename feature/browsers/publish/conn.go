package publish

import (
	"net"
	"net/netip"
	"sync"
)

// browserConn has the browser's address, as the ingress has told it, in place of the ingress's.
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
