package holder

import (
	"os"

	"golang.org/x/sys/unix"
)

// sameUser reports whether a Unix socket's peer runs as the same user as this process.
func sameUser(socket uintptr) bool {
	peer, err := unix.GetsockoptUcred(int(socket), unix.SOL_SOCKET, unix.SO_PEERCRED)
	return err == nil && int(peer.Uid) == os.Geteuid()
}
