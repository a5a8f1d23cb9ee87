//go:build linux

package x11

import (
	"fmt"
	"net"
	"os/user"
	"strconv"

	"golang.org/x/sys/unix"

	"warren/session/screen/internal/logind"
)

// listens is the user that a connection's other end runs as.
func listens(raw net.Conn) (uid uint32, err error) {
	u, ok := raw.(*net.UnixConn)
	if !ok {
		return 0, errServer
	}
	c, err := u.SyscallConn()
	if err != nil {
		return 0, err
	}
	var who *unix.Ucred
	if failed := c.Control(func(fd uintptr) { who, err = unix.GetsockoptUcred(int(fd), unix.SOL_SOCKET, unix.SO_PEERCRED) }); failed != nil {
		return 0, failed
	}
	if err != nil {
		return 0, err
	}
	return who.Uid, nil
}

// owner names the user whose display it is: as whom its server runs, and where
// that is root, who has logged in on it.
func owner(raw net.Conn, display string, folders ...string) string {
	uid, err := listens(raw)
	if err != nil {
		return ""
	}
	if uid == 0 {
		for _, s := range logind.Sessions(folders...) {
			if s.Display == display && s.Class == "user" {
				uid = s.UID
				break
			}
		}
	}
	if u, err := user.LookupId(strconv.FormatUint(uint64(uid), 10)); err == nil {
		return u.Username
	}
	return fmt.Sprintf("user %d", uid)
}
