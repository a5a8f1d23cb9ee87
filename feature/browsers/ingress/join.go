package ingress

import (
	"io"
	"net"
	"sync"
	"time"
)

// copyBufferSize is the largest payload of a TLS record, in bytes.
const copyBufferSize = 16 << 10

// joinConns copies in both directions until one direction ends or the connection is idle, and then
// closes both connections. Unlike session.Join, it does not keep a half-closed connection, with
// which a stranger could occupy one of the limited slots for ever. For the same reason, only bytes
// sent to the browser reset the idle timer.
func joinConns(browser, node net.Conn) {
	closeBoth := func() {
		_ = browser.Close()
		_ = node.Close()
	}
	idle := time.AfterFunc(idleTimeout, closeBoth)
	defer idle.Stop()

	var upstream sync.WaitGroup
	upstream.Go(func() {
		copyAndNotify(node, browser, func() {})
		closeBoth()
	})
	copyAndNotify(browser, node, func() { idle.Reset(idleTimeout) })
	closeBoth()
	upstream.Wait()
}

// copyAndNotify copies from src to dst until either fails, and calls afterWrite after each write.
func copyAndNotify(dst io.Writer, src io.Reader, afterWrite func()) {
	buffer := make([]byte, copyBufferSize)
	for {
		n, readErr := src.Read(buffer)
		if n > 0 {
			if _, err := dst.Write(buffer[:n]); err != nil {
				return
			}
			afterWrite()
		}
		if readErr != nil {
			return
		}
	}
}
