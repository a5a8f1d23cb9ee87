//go:build !windows

package staging

import (
	"context"
	"fmt"
	"io/fs"
	"iter"
	"os"
	"os/exec"
	"os/user"
	"strconv"
	"strings"
	"syscall"

	"warren/feature/snapshots/restic"
)

// unusedID is the number of no user and no group.
const unusedID = 65533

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

	cmd := commandOf(ctx, uid, `test "$0" "$1"`, option, f.at("."))
	restic.Inherit(cmd, f.file)
	return cmd.Run() == nil
}

// Unreadable returns those of the files and folders that exist and that a user cannot read. It passes over
// links. A folder has to come before what is in it, and stands for all of that.
func Unreadable(ctx context.Context, uid uint32, files iter.Seq[string]) (unreadable []string, _ error) {
	const (
		batchBytes = 64 << 10
		script     = `for f; do if [ -h "$f" ] || { [ -r "$f" ] && { [ ! -d "$f" ] || [ -x "$f" ]; }; }; then :; else printf '%s\000' "$f"; fi; done`
	)
	isCovered := func(file string) bool {
		return len(unreadable) > 0 && restic.Contains(unreadable[len(unreadable)-1], file)
	}
	var batch []string
	var size int
	testBatch := func() error {
		output, err := commandOf(ctx, uid, script, append([]string{"sh"}, batch...)...).Output()
		for file := range strings.SplitSeq(string(output), "\x00") {
			if _, statErr := os.Lstat(file); statErr == nil && !isCovered(file) {
				unreadable = append(unreadable, file)
			}
		}
		batch = nil
		size = 0
		return err
	}

	for file := range files {
		if isCovered(file) {
			continue
		}
		batch = append(batch, file)
		size += len(file)
		if size < batchBytes {
			continue
		}
		if err := testBatch(); err != nil {
			return nil, err
		}
	}
	err := testBatch()
	return unreadable, err
}

// commandOf prepares a shell script that runs with a user's rights.
func commandOf(ctx context.Context, uid uint32, script string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, "/bin/sh", append([]string{"-c", script}, args...)...)
	cmd.Env = []string{}
	cmd.Dir = "/"
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: credentialOf(ctx, uid)}
	return cmd
}

// credentialOf gives no group to a user whom the system does not know.
func credentialOf(ctx context.Context, uid uint32) *syscall.Credential {
	var groups []string // without them, less is allowed
	if account, err := user.LookupId(fmt.Sprint(uid)); err == nil {
		groups, _ = account.GroupIds()
	} else {
		listed, _ := askDirectory(ctx, "id", "-G", fmt.Sprint(uid))
		groups = strings.Fields(listed)
	}

	credential := &syscall.Credential{Uid: uid, Gid: unusedID}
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
