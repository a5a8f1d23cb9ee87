package ingress

import (
	"io"
	"net"
	"sync"
	"time"
)

// copyBuffer is the size of a TLS record's content, in bytes.
const copyBuffer = 16 << 10

// join copies in both directions until one of them ends or the connection is idle, and closes both
// ends. Unlike session.Join it keeps no half-closed connection, with which a stranger could hold a
// place for ever. For the same reason, only bytes to the browser count against idleness.
func join(browser, node net.Conn) {
	closeBoth := func() {
		_ = browser.Close()
		_ = node.Close()
	}
	idle := time.AfterFunc(idleTimeout, closeBoth)
	defer idle.Stop()
	var upstream sync.WaitGroup
	upstream.Go(func() {
		pour(node, browser, func() {})
		closeBoth()
	})
	pour(browser, node, func() { idle.Reset(idleTimeout) })
	closeBoth()
	upstream.Wait()
}

// pour copies until either side fails, and calls wrote after each write.
func pour(to io.Writer, from io.Reader, wrote func()) {
	buffer := make([]byte, copyBuffer)
	for {
		n, readErr := from.Read(buffer)
		if n > 0 {
			if _, err := to.Write(buffer[:n]); err != nil {
				return
			}
			wrote()
		}
		if readErr != nil {
			return
		}
	}
}
