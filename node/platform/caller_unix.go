//go:build unix

package platform

import (
	"os"
	"os/user"
	"strconv"
)

// Admin is how messages refer to the user who may do everything on this machine.
const Admin = "root"

// StartCommand returns the command that starts the node of this state folder.
func (Dir) StartCommand() string { return "warren up" }

// UIDSize is the size of a local user ID, in bytes.
const UIDSize = 4

// OwnUID returns the user ID of this process, as PeerUID would report it.
func OwnUID() int { return os.Getuid() }

// LookupUID finds the account of a local user.
func LookupUID(uid int) (*user.User, error) { return user.LookupId(strconv.Itoa(uid)) }

// UserLabel returns how messages refer to a local user.
func UserLabel(uid int) string { return strconv.Itoa(uid) }

// CallerUID returns the local user on whose behalf this process runs. If it became root through
// sudo, that is the user who called sudo.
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

// giveToCaller makes the user who called sudo the owner of a file. The file stays root's where that
// fails, as on the FAT file system of a USB stick, which knows no owners.
func giveToCaller(f *os.File) {
	uid := CallerUID()
	if uid == os.Getuid() {
		return
	}
	gid, err := strconv.Atoi(os.Getenv("SUDO_GID"))
	if err != nil {
		gid = -1 // unchanged
	}
	_ = f.Chown(uid, gid)
}

// LoginName returns the name that the user would have on another machine.
func LoginName(u *user.User) string { return u.Username }
