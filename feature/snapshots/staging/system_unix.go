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

// unusedID is an ID that no user and no group has.
const unusedID = 65533

func ownerOf(info fs.FileInfo) uint32 { return info.Sys().(*syscall.Stat_t).Uid }

// inodeOf returns a file's inode, and reports whether it is a regular file with several names.
func inodeOf(info fs.FileInfo) (inode uint64, hardLinked bool) {
	stat := info.Sys().(*syscall.Stat_t)
	return stat.Ino, info.Mode().IsRegular() && stat.Nlink > 1
}

// userHasAccess reports whether a user may enter the folder f and passes an option of test(1) on
// it, such as "-w". The test runs in a process of that user, so that groups, ACLs and file servers
// are all taken into account.
func userHasAccess(ctx context.Context, uid uint32, f *folder, testOption string) bool {
	if info, err := f.file.Stat(); err == nil && ownerOf(info) == uid {
		return true // the owner could change the mode anyway
	}

	cmd := scriptAsUser(ctx, uid, `test "$0" "$1"`, testOption, f.entryPath("."))
	restic.InheritFiles(cmd, f.file)
	return cmd.Run() == nil
}

// ListUnreadable returns the existing entries of files that a user cannot read. It skips links. In
// files, a folder has to come before its contents. The contents of an unreadable folder are not
// listed.
func ListUnreadable(ctx context.Context, uid uint32, files iter.Seq[string]) (unreadable []string, _ error) {
	const (
		batchBytes = 64 << 10
		// script prints each argument that the user cannot read, followed by a NUL byte. A folder
		// also has to be searchable.
		script = `for f; do if [ -h "$f" ] || { [ -r "$f" ] && { [ ! -d "$f" ] || [ -x "$f" ]; }; }; then :; else printf '%s\000' "$f"; fi; done`
	)

	isInUnreadableFolder := func(file string) bool {
		return len(unreadable) > 0 && restic.Contains(unreadable[len(unreadable)-1], file)
	}

	var batch []string
	var batchSize int
	testBatch := func() error {
		output, err := scriptAsUser(ctx, uid, script, append([]string{"sh"}, batch...)...).Output()
		for file := range strings.SplitSeq(string(output), "\x00") {
			if _, statErr := os.Lstat(file); statErr == nil && !isInUnreadableFolder(file) {
				unreadable = append(unreadable, file)
			}
		}
		batch = nil
		batchSize = 0
		return err
	}

	for file := range files {
		if isInUnreadableFolder(file) {
			continue
		}
		batch = append(batch, file)
		batchSize += len(file)
		if batchSize < batchBytes {
			continue
		}
		if err := testBatch(); err != nil {
			return nil, err
		}
	}

	err := testBatch()
	return unreadable, err
}

// scriptAsUser returns a command that runs a shell script with a user's rights.
func scriptAsUser(ctx context.Context, uid uint32, script string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, "/bin/sh", append([]string{"-c", script}, args...)...)
	cmd.Env = []string{}
	cmd.Dir = "/"
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: credentialOf(ctx, uid)}
	return cmd
}

// credentialOf returns a user's UID and groups for a child process. A user whom the system does not
// know gets no groups.
func credentialOf(ctx context.Context, uid uint32) *syscall.Credential {
	var groups []string // if a lookup fails, the process only has fewer rights
	if account, err := user.LookupId(fmt.Sprint(uid)); err == nil {
		groups, _ = account.GroupIds()
	} else {
		listed, _ := queryDirectory(ctx, "id", "-G", fmt.Sprint(uid))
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

// MakePrivate makes a file or an empty folder inaccessible to other users.
func MakePrivate(path string, isFolder bool) error {
	if isFolder {
		return os.Chmod(path, 0o700)
	}
	return os.Chmod(path, 0o600)
}

// cannotRenameOver reports whether a file cannot be replaced by renaming another file over it. That
// never happens on Unix.
func cannotRenameOver(fs.FileInfo) bool { return false }

// renameEntry is like os.Rename, but also moves a read-only folder, which otherwise only root can
// do.
func renameEntry(from, to string) error {
	const ownerWrite = 0o200
	info, err := os.Lstat(from)
	if err != nil || !info.IsDir() || info.Mode()&ownerWrite != 0 {
		return os.Rename(from, to)
	}

	if moved, err := os.Open(from); err == nil {
		defer moved.Close()
		_ = moved.Chmod(info.Mode() | ownerWrite) // if this fails, Rename reports the error
		defer func() { _ = moved.Chmod(info.Mode()) }()
	}
	return os.Rename(from, to)
}
