package agent

import (
	"context"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"

	"warren/feature/snapshots/restic"
	"warren/feature/snapshots/staging"
)

// maxUnreadable bounds the files that are left out behind one link. With more, the whole path is.
const maxUnreadable = 200

// limitToLinkOwners leaves out what the owners of the links on a source's way cannot read themselves. It
// fails if that is the whole source.
func (s *saver) limitToLinkOwners(ctx context.Context, from source) error {
	for _, link := range from.links {
		unreadable, err := staging.Unreadable(ctx, link.UID, s.filesOf(from))
		if err != nil {
			return fmt.Errorf("%s was left out, because it is unknown what user %d, who owns the link %s, may read: %w", from.path, link.UID, link.Path, err)
		}
		if len(unreadable) == 0 {
			continue
		}

		denial := fmt.Sprintf("the link %s belongs to user %d, who may not read", link.Path, link.UID)
		const advice = "to save it, make it a path of the plan"
		if unreadable[0] == from.target || len(unreadable) > maxUnreadable {
			return fmt.Errorf("%s was left out, because %s %s (%s)", from.path, denial, unreadable[0], advice)
		}
		for _, file := range unreadable {
			s.excludes = append(s.excludes, restic.LiteralPattern(from.nameOf(file)))
		}
		s.addOmission(fmt.Errorf("%d of the files and folders in %s were left out, because %s them, such as %s (%s)",
			len(unreadable), from.path, denial, unreadable[0], advice))
	}
	return nil
}

// nameOf returns the path under which the backup saves a file at or below the target.
func (from source) nameOf(file string) string {
	relative, _ := relativeInside(from.target, file)
	return filepath.Join(from.path, relative)
}

// filesOf yields the files and folders at and below a source's target that are not excluded.
func (s *saver) filesOf(from source) func(yield func(string) bool) {
	return func(yield func(string) bool) {
		_ = filepath.WalkDir(from.target, func(file string, entry fs.DirEntry, err error) error { // restic reports errors
			isExcluded := s.isExcluded(from.nameOf(file))
			switch {
			case err != nil, entry.Type() == fs.ModeSymlink:
			case isExcluded && entry.IsDir():
				return fs.SkipDir
			case !isExcluded && !yield(file):
				return fs.SkipAll
			}
			return nil
		})
	}
}

// checkLinks adds an omission for each source that a user has turned elsewhere since it was checked.
func (s *saver) checkLinks(sources []source) {
	for _, from := range sources {
		links, err := staging.UsersLinks(from.path)
		target, _ := realPath(from.path)
		if err != nil || !slices.Equal(links, from.links) || (len(links) > 0 && target != from.target) {
			s.addOmission(fmt.Errorf("a user's link in %s has changed during the backup, which may hold other files under that name", from.path))
		}
	}
}
