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

func pinnedPath(f *folder) string { return f.path }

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

// readLink accepts only administrators' links. The owner alone does not tell, since whoever may write
// to an empty folder can turn it into a junction.
func readLink(path string) (target string, uid uint32, err error) {
	if platform.OthersMayChange(path) {
		return "", 0, errors.New("users who are not administrators can change it")
	}
	target, err = os.Readlink(path)
	return target, 0, err
}

func ownerOf(fs.FileInfo) uint32 { return 0 }

// inodeOf finds no hard links, which restic does not save on Windows.
func inodeOf(fs.FileInfo) (inode uint64, hardLinked bool) { return 0, false }

func userMay(context.Context, uint32, *folder, string) bool { return false }

// Unreadable is never asked on Windows, where a Route has no user's link.
func Unreadable(context.Context, uint32, iter.Seq[string]) ([]string, error) {
	return nil, errors.ErrUnsupported
}

// LocalAccounts returns nothing, since Windows saves owners by IDs that are never used again.
func LocalAccounts() restic.Accounts { return restic.Accounts{} }

// AccountsOf returns nothing, for the same reason.
func AccountsOf(context.Context, iter.Seq[string]) (restic.Accounts, error) {
	return restic.Accounts{}, nil
}

// CompareOwners has nothing to report, for the same reason.
func CompareOwners(context.Context, restic.Numbers, restic.Accounts, *Report) {}

// MatchOwners has nothing to do, for the same reason.
func (*Stage) MatchOwners(context.Context, Tree) error { return nil }

// MakePrivate closes a file or an empty folder to other users.
func MakePrivate(path string, isFolder bool) error { return platform.Restrict(path, isFolder) }

// resistsRename is true for links, which may be folders to Windows, and for read-only files.
func resistsRename(info fs.FileInfo) bool { return !info.Mode().IsRegular() || info.Mode()&0o200 == 0 }

func rename(from, to string) error { return disk.Rename(from, to) }
