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
	setID           = fs.ModeSetuid | fs.ModeSetgid
)

// Discard removes from a tree what restic has left incomplete, and reports it. Such a file has its full
// length, with holes in it. After an error the tree must not be placed.
func (s *Stage) Discard(tree string, restored restic.Restored) error {
	for path, reason := range restored.Failed {
		s.report.Fail(path, reason)
	}
	if restored.MetadataError != "" {
		s.report.Warn(metadataWarning, restored.MetadataError)
	}
	if len(restored.Failed)+len(restored.Unowned) == 0 {
		return nil
	}

	// restic reports only the first name of a file with hard links. Walk meets the names in its order.
	reasonByInode := map[uint64]string{}
	return filepath.Walk(tree, func(file string, info fs.FileInfo, err error) error {
		if err != nil {
			return err
		}
		path := restic.ReportedPath(filepath.ToSlash(file[len(tree):]))
		inode, hardLinked := inodeOf(info)
		reason := cmp.Or(restored.Failed[path], reasonByInode[inode])

		switch {
		case reason != "" && info.IsDir():
			_ = removeEntry(file) // it stays if some of its entries were read
		case reason != "":
			if hardLinked {
				reasonByInode[inode] = reason
			}
			s.report.Fail(path, reason)
			return removeEntry(file)
		case restored.Unowned[path] && info.Mode().IsRegular() && info.Mode()&setID != 0:
			return os.Chmod(file, info.Mode()&^setID) // a user's program would otherwise run as root
		}
		return nil
	})
}

// Drop takes a file out of the tree, with the folders that held nothing else.
func (t Tree) Drop(path string) error {
	file := t.File(path)
	err := removeEntry(file)
	for folder := filepath.Dir(file); len(folder) > len(t.Dir) && removeEntry(folder) == nil; {
		folder = filepath.Dir(folder)
	}
	return err
}

// removeEntry removes a file or an empty folder, also from a folder that was restored as read-only.
func removeEntry(path string) error {
	parent := filepath.Dir(path)
	if info, err := os.Stat(parent); err == nil && info.Mode()&0o200 == 0 {
		_ = os.Chmod(parent, 0o700) // Remove then fails, and says so
		defer func() { _ = os.Chmod(parent, info.Mode()) }()
	}
	return os.Remove(path)
}
