package staging

import (
	"cmp"
	"io/fs"
	"os"
	"path/filepath"

	"warren/feature/snapshots/restic"
)

const (
	metadataWarning = "some owners, modes or extended attributes could not be restored"
	setIDBits       = fs.ModeSetuid | fs.ModeSetgid
)

// DiscardIncomplete removes the files that restic has left incomplete below dir, and reports them
// as failed. Such a file has its full length, but with holes in it. DiscardIncomplete also clears
// the setuid and setgid bits of files that did not get their owners. After an error, the files in
// dir must not be placed.
func (s *Stage) DiscardIncomplete(dir string, restored restic.RestoreResult) error {
	for path, reason := range restored.Failed {
		s.report.Fail(path, reason)
	}
	if restored.MetadataError != "" {
		s.report.Warn(metadataWarning, restored.MetadataError)
	}
	if len(restored.Failed)+len(restored.ChownFailed) == 0 {
		return nil
	}

	// For a file with several hard links, restic reports only the first name. Walk visits the names
	// in the same order as restic, so the reason is known by the time that it reaches the other
	// names.
	reasonByInode := map[uint64]string{}
	return filepath.Walk(dir, func(file string, info fs.FileInfo, err error) error {
		if err != nil {
			return err
		}
		path := restic.ReportedPath(filepath.ToSlash(file[len(dir):]))
		inode, hardLinked := inodeOf(info)
		reason := cmp.Or(restored.Failed[path], reasonByInode[inode])

		switch {
		case reason != "" && info.IsDir():
			_ = removeEntry(file) // the folder stays if some of its entries were restored
		case reason != "":
			if hardLinked {
				reasonByInode[inode] = reason
			}
			s.report.Fail(path, reason)
			return removeEntry(file)
		case restored.ChownFailed[path] && info.Mode().IsRegular() && info.Mode()&setIDBits != 0:
			return os.Chmod(file, info.Mode()&^setIDBits) // a user's program would otherwise run as root
		}
		return nil
	})
}

// Drop removes a file from the tree, together with the parent folders that become empty.
func (t Tree) Drop(path string) error {
	file := t.StagedPath(path)
	err := removeEntry(file)
	// Remove the parents from the inside out. The first one that is not empty ends the loop.
	for folder := filepath.Dir(file); len(folder) > len(t.Dir) && removeEntry(folder) == nil; {
		folder = filepath.Dir(folder)
	}
	return err
}

// removeEntry removes a file or an empty folder, even if its parent folder was restored as
// read-only.
func removeEntry(path string) error {
	parent := filepath.Dir(path)
	if info, err := os.Stat(parent); err == nil && info.Mode()&0o200 == 0 {
		_ = os.Chmod(parent, 0o700) // if this fails, Remove reports the error
		defer func() { _ = os.Chmod(parent, info.Mode()) }()
	}
	return os.Remove(path)
}
