package holder

import (
	"os"

	"golang.org/x/sys/unix"
)

// sameUser reports whether a Unix socket's peer runs as the same user as this process (unix(4)).
func sameUser(socket uintptr) bool {
	peer, err := unix.GetsockoptXucred(int(socket), unix.SOL_LOCAL, unix.LOCAL_PEERCRED)
	return err == nil && int(peer.Uid) == os.Geteuid()
}
