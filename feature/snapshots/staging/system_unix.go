//go:build !windows

package staging

import (
	"context"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"os/user"
	"strconv"
	"syscall"

	"warren/feature/snapshots/restic"
)

func ownerOf(info fs.FileInfo) uint32 { return info.Sys().(*syscall.Stat_t).Uid }

// inodeOf also reports whether the file has several names.
func inodeOf(info fs.FileInfo) (inode uint64, hardLinked bool) {
	stat := info.Sys().(*syscall.Stat_t)
	return stat.Ino, info.Mode().IsRegular() && stat.Nlink > 1
}

// userMay reports whether a user may enter a folder, and passes an option of test(1) on it. A process
// of that user asks, so that groups, ACLs and file servers have their say.
func userMay(ctx context.Context, uid uint32, f *folder, option string) bool {
	if info, err := f.file.Stat(); err == nil && ownerOf(info) == uid {
		return true // the owner can change the mode
	}

	cmd := exec.CommandContext(ctx, "/bin/sh", "-c", `test "$0" "$1"`, option, f.at("."))
	cmd.Env = []string{}
	cmd.Dir = "/"
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: credentialOf(uid)}
	restic.Inherit(cmd, f.file)
	return cmd.Run() == nil
}

// credentialOf gives no group to a user whom the system's files do not list.
func credentialOf(uid uint32) *syscall.Credential {
	const unusedGroup = 65533
	credential := &syscall.Credential{Uid: uid, Gid: unusedGroup}
	account, err := user.LookupId(fmt.Sprint(uid))
	if err != nil {
		return credential
	}

	groups, _ := account.GroupIds() // without them, less is allowed
	for _, group := range groups {
		if gid, err := strconv.ParseUint(group, 10, 32); err == nil {
			credential.Groups = append(credential.Groups, uint32(gid))
		}
	}
	return credential
}

// MakePrivate closes a file or an empty folder to other users.
func MakePrivate(path string, isFolder bool) error {
	if isFolder {
		return os.Chmod(path, 0o700)
	}
	return os.Chmod(path, 0o600)
}

// resistsRename reports whether a file cannot be replaced by renaming another file over it.
func resistsRename(fs.FileInfo) bool { return false }

// rename also moves a read-only folder, which otherwise only root can do.
func rename(from, to string) error {
	const ownerWrite = 0o200
	info, err := os.Lstat(from)
	if err != nil || !info.IsDir() || info.Mode()&ownerWrite != 0 {
		return os.Rename(from, to)
	}

	if moved, err := os.Open(from); err == nil {
		defer moved.Close()
		_ = moved.Chmod(info.Mode() | ownerWrite) // the rename then fails, and says so
		defer func() { _ = moved.Chmod(info.Mode()) }()
	}
	return os.Rename(from, to)
}
