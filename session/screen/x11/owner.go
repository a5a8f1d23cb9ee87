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

// peerUID returns the user ID of the process at the other end of a Unix socket.
func peerUID(raw net.Conn) (uid uint32, err error) {
	credentials, err := peerCredentials(raw)
	return credentials.Uid, err
}

func peerCredentials(raw net.Conn) (unix.Ucred, error) {
	u, ok := raw.(*net.UnixConn)
	if !ok {
		return unix.Ucred{}, errServer
	}
	c, err := u.SyscallConn()
	if err != nil {
		return unix.Ucred{}, err
	}

	var credentials *unix.Ucred
	if controlErr := c.Control(func(fd uintptr) { credentials, err = unix.GetsockoptUcred(int(fd), unix.SOL_SOCKET, unix.SO_PEERCRED) }); controlErr != nil {
		return unix.Ucred{}, controlErr
	}
	if err != nil {
		return unix.Ucred{}, err
	}
	return *credentials, nil
}

// displayOwner returns the name of the user whose display it is. That is the user who runs the
// server or, if root does, the user logged in on it according to logind's files in folders.
func displayOwner(raw net.Conn, display string, folders ...string) string {
	uid, err := peerUID(raw)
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

// AtLoginScreen implements screen.LoginScreen.
func (d *Display) AtLoginScreen() bool { return showsGreeter(d.Name(), logind.Folders()...) }

// showsGreeter reports whether logind's files in folders have a login screen on a display, and no
// other session.
func showsGreeter(display string, folders ...string) (found bool) {
	for _, s := range logind.Sessions(folders...) {
		if s.Display != display {
			continue
		}
		if s.Class != "greeter" {
			return false
		}
		found = true
	}
	return found
}
