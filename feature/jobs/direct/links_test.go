package direct

import (
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"warren/mesh/identity"
)

func TestIdleLinks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var links Links
		put := func(n int) (identity.NodeID, *Link) {
			near, far := net.Pipe()
			go func() { _, _ = io.Copy(io.Discard, far) }() // holds the test up if near stays open
			id, l := identity.NodeID{byte(n), byte(n >> 8)}, NewLink(near, "web")
			links.Put(id, l)
			return id, l
		}
		id, first := put(0)
		if _, second := put(0); !second.conn.closed.Load() {
			t.Error("two connections to one machine are kept")
		}
		time.Sleep(idleTime - time.Second)
		if links.Take(id) != first || links.Take(id) != nil {
			t.Fatal("the idle connection is not given out exactly once")
		}
		time.Sleep(2 * idleTime)
		if first.conn.closed.Load() {
			t.Error("a connection in use has expired")
		}
		links.Put(id, first)
		time.Sleep(idleTime + time.Second)
		if links.Take(id) != nil || !first.conn.closed.Load() {
			t.Error("an idle connection has not expired")
		}
		_, broken := put(0)
		_ = broken.conn.Close()
		if links.Take(id) != nil {
			t.Error("a broken connection is given out")
		}
		for n := range maxIdle + 1 {
			if _, l := put(n); l.conn.closed.Load() != (n == maxIdle) {
				t.Fatalf("connection %d: closed is %t", n, l.conn.closed.Load())
			}
		}
		links.closeAll()
		if _, late := put(0); !late.conn.closed.Load() {
			t.Error("a connection is kept after the end")
		}
	})
}
