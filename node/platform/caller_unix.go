//go:build unix

package platform

import (
	"os"
	"os/user"
	"strconv"
)

// Admin is who may do everything on this machine.
const Admin = "root"

// StartCommand starts the node of the folder.
func (Dir) StartCommand() string { return "warren up" }

// UIDSize is how many bytes the number of a local user takes.
const UIDSize = 4

// OwnUID is the local user that this process runs as, as PeerUID would tell.
func OwnUID() int { return os.Getuid() }

// LookupUID finds the account of a local user.
func LookupUID(uid int) (*user.User, error) { return user.LookupId(strconv.Itoa(uid)) }

// UserLabel is what a message calls a local user.
func UserLabel(uid int) string { return strconv.Itoa(uid) }

// CallerUID is the local user on whose behalf this process runs: the one who
// called sudo, where that is how it became root.
func CallerUID() int { return callerUID(os.Getuid(), os.Geteuid(), os.Getenv("SUDO_UID")) }

func callerUID(uid, effective int, sudo string) int {
	if effective != 0 {
		return uid
	}
	if n, err := strconv.ParseUint(sudo, 10, 31); err == nil {
		return int(n)
	}
	return uid
}

// LoginName is what the user would be called on another machine.
func LoginName(u *user.User) string { return u.Username }
