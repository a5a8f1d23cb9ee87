package agent

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"warren/feature/snapshots/restic"
	"warren/feature/snapshots/staging"
	"warren/session/detach"
)

// maxUnreadable is the maximum number of unreadable files that are excluded one by one behind a
// link. If there are more, the whole path is left out.
const maxUnreadable = 200

// excludeUnreadable keeps users from using a link to get other people's files into the backup. For
// each user's link on the way to a source, it excludes the files that the link's owner cannot read.
// It fails if the whole source has to be left out.
func (s *saver) excludeUnreadable(ctx context.Context, src source) error {
	for _, link := range src.route.Links {
		if !link.IsUserOwned() {
			continue
		}

		unreadable, err := staging.ListUnreadable(ctx, link.UID, s.filesOf(src))
		if err != nil {
			return fmt.Errorf("%s was left out, because it is unknown what user %d, who owns the link %s, may read: %w", src.path, link.UID, link.Path, err)
		}
		if len(unreadable) == 0 {
			continue
		}

		denial := fmt.Sprintf("the link %s belongs to user %d, who may not read", link.Path, link.UID)
		const advice = "to save it, make it a path of the plan"
		// Leave the whole source out if its top is unreadable, or if there are too many files to
		// exclude.
		if unreadable[0] == src.target || len(unreadable) > maxUnreadable {
			return fmt.Errorf("%s was left out, because %s %s (%s)", src.path, denial, unreadable[0], advice)
		}
		for _, file := range unreadable {
			s.excludes = append(s.excludes, restic.LiteralPattern(src.savedPathOf(file)))
		}
		s.addOmission(fmt.Errorf("%d of the files and folders in %s were left out, because %s them, such as %s (%s)",
			len(unreadable), src.path, denial, unreadable[0], advice))
	}
	return nil
}

// savedPathOf returns the path under which the backup saves a file at or below the source's target.
func (src source) savedPathOf(file string) string {
	relative, _ := relativeInside(src.target, file)
	return filepath.Join(src.path, relative)
}

// filesOf yields the files, links and folders at and below a source's target that are not excluded.
func (s *saver) filesOf(src source) func(yield func(string) bool) {
	return func(yield func(string) bool) {
		_ = filepath.WalkDir(src.target, func(file string, entry fs.DirEntry, err error) error { // restic reports errors
			isExcluded := s.isExcluded(src.savedPathOf(file))
			switch {
			case err != nil:
			case isExcluded && entry.IsDir():
				return fs.SkipDir
			case !isExcluded && !yield(file):
				return fs.SkipAll
			}
			return nil
		})
	}
}

// isLinkOnRoute reports whether the entry at path is one of the links on the source's route.
func (src source) isLinkOnRoute(path string) bool {
	entry, _ := os.Lstat(path) // SameFile is false for nil
	return slices.ContainsFunc(src.route.Links, func(link staging.Link) bool {
		onRoute, _ := os.Lstat(link.Path)
		return os.SameFile(entry, onRoute)
	})
}

// redirectedError means that a link or a folder on the way to a path of the plan has changed during
// the backup. restic may therefore have read other files than those that were checked.
type redirectedError struct{ path string }

func (e redirectedError) Error() string {
	return e.path + " was left out, because a link or a folder on its way has changed during the backup, again and again"
}

// checkRoutes returns a redirectedError for the first source whose route has changed.
func checkRoutes(sources []source) error {
	for _, src := range sources {
		if src.route.HasChanged() {
			return redirectedError{src.path}
		}
	}
	return nil
}

// withCheckedLinks calls run so that restic can follow only known links: those on the way to the
// sources, and to restic's own program, cache and temporary files.
//
// restic opens each file by its full path. It would therefore follow a link with which a user
// replaces a folder that restic has already entered. Where possible, the kernel prevents that
// (detach.WithoutLinks). Elsewhere, only warren's build of restic does (BlocksLinks).
func withCheckedLinks(sources []source, repo restic.Repository, run func(restic.Repository) error) error {
	var links []staging.Link
	for _, src := range sources {
		links = append(links, src.route.Links...)
	}
	for _, resticFile := range []string{repo.Program, repo.Cache, os.TempDir()} {
		route, _ := staging.Trace(resticFile) // the cache may not exist yet
		route.Close()
		links = append(links, route.Links...)
	}

	var linkPaths []string
	for _, link := range links {
		linkPaths = append(linkPaths, link.Path)
	}
	slices.Sort(linkPaths)

	// A dynamically linked restic cannot start without following links, and fails with ELOOP.
	err := detach.WithoutLinks(slices.Compact(linkPaths), func() error { return run(repo) })
	if errors.Is(err, errors.ErrUnsupported) || errors.Is(err, syscall.ELOOP) {
		repo.BlocksLinks = true
		return run(repo)
	}
	return err
}
