package service

import (
	"net"
	"os"
	"strings"
)

// Notify reports the node's status to the service manager, in lines such as READY=1 and STATUS=text
// (sd_notify(3)). It ignores a missing listener and a lost message. All lines except READY are only
// informational, and a manager that is waiting for READY shows that itself.
func Notify(lines ...string) {
	path := os.Getenv("NOTIFY_SOCKET")
	if path == "" {
		return
	}
	if rest, abstract := strings.CutPrefix(path, "@"); abstract {
		path = "\x00" + rest
	}

	c, err := net.Dial("unixgram", path) //nolint:noctx // a local datagram does not wait
	if err != nil {
		return
	}
	defer c.Close()
	_, _ = c.Write([]byte(strings.Join(lines, "\n")))
}
