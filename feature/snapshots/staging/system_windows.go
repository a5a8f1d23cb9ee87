package staging

import (
	"context"
	"errors"
	"io/fs"
	"iter"
	"os"

	"warren/feature/snapshots/restic"
	"warren/internal/disk"
	"warren/node/platform"
)

// pinnedPath returns the folder's path, which stays valid because Windows lets nobody rename an
// open folder.
func pinnedPath(f *folder) string { return f.path }

// openFolder opens a folder, and fails if path is a link or a junction.
func openFolder(path string) (*os.File, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}

	opened, _ := file.Stat() // SameFile is false for nil
	named, _ := os.Lstat(path)
	if !os.SameFile(opened, named) || !named.IsDir() {
		_ = file.Close()
		return nil, errors.New("it is not a folder")
	}
	return file, nil
}

// readLink returns a link's target, and always 0 as its owner. It fails unless only administrators
// can change the link. Checking the owner would not be enough, since anybody who may write to an
// empty folder can turn it into a junction.
func readLink(path string) (target string, uid uint32, err error) {
	if platform.OthersMayChange(path) {
		return "", 0, errors.New("users who are not administrators can change it")
	}
	target, err = os.Readlink(path)
	return target, 0, err
}

func ownerOf(fs.FileInfo) uint32 { return 0 }

// inodeOf never reports hard links, since restic does not save them on Windows.
func inodeOf(fs.FileInfo) (inode uint64, hardLinked bool) { return 0, false }

// userHasAccess is never needed on Windows, where readLink refuses the links of ordinary users.
func userHasAccess(context.Context, uint32, *folder, string) bool { return false }

// ListUnreadable is never called on Windows, where a Route contains no link of an ordinary user.
func ListUnreadable(context.Context, uint32, iter.Seq[string]) ([]string, error) {
	return nil, errors.ErrUnsupported
}

// LocalAccounts returns no accounts. Windows identifies owners by SIDs, which are never reused, so
// a restore does not have to match owners by name.
func LocalAccounts() restic.Accounts { return restic.Accounts{} }

// AccountsOf returns no accounts on Windows. See LocalAccounts.
func AccountsOf(context.Context, iter.Seq[string]) (restic.Accounts, error) {
	return restic.Accounts{}, nil
}

// CompareOwners has nothing to report on Windows. See LocalAccounts.
func CompareOwners(context.Context, restic.OwnerIDs, restic.Accounts, *Report) {}

// MatchOwners has nothing to do on Windows. See LocalAccounts.
func (*Stage) MatchOwners(context.Context, Tree) error { return nil }

// MakePrivate makes a file or an empty folder inaccessible to other users.
func MakePrivate(path string, isFolder bool) error { return platform.Restrict(path, isFolder) }

// cannotRenameOver reports whether a file cannot be replaced by renaming another file over it. That
// is true for read-only files, and for links, which Windows may treat as folders.
func cannotRenameOver(info fs.FileInfo) bool {
	return !info.Mode().IsRegular() || info.Mode()&0o200 == 0
}

func renameEntry(from, to string) error { return disk.Rename(from, to) }
