package holder

import (
	"os"

	"golang.org/x/sys/unix"
)

// sameUser reports whether the other end of a socket runs as this process does (unix(4)).
func sameUser(socket uintptr) bool {
	peer, err := unix.GetsockoptXucred(int(socket), unix.SOL_LOCAL, unix.LOCAL_PEERCRED)
	return err == nil && int(peer.Uid) == os.Geteuid()
}
