package holder

import (
	"os"

	"golang.org/x/sys/unix"
)

// sameUser reports whether the other end of a socket runs as this process does.
func sameUser(socket uintptr) bool {
	peer, err := unix.GetsockoptUcred(int(socket), unix.SOL_SOCKET, unix.SO_PEERCRED)
	return err == nil && int(peer.Uid) == os.Geteuid()
}
