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

// maxUnreadable bounds the files that are left out behind one link. With more, the whole path is.
const maxUnreadable = 200

// limitToLinkOwners leaves out what the owners of the links on a source's way cannot read themselves. It
// fails if that is the whole source.
func (s *saver) limitToLinkOwners(ctx context.Context, from source) error {
	for _, link := range from.route.Links {
		if !link.IsUsers() {
			continue
		}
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

// filesOf yields the files, links and folders at and below a source's target that are not excluded.
func (s *saver) filesOf(from source) func(yield func(string) bool) {
	return func(yield func(string) bool) {
		_ = filepath.WalkDir(from.target, func(file string, entry fs.DirEntry, err error) error { // restic reports errors
			isExcluded := s.isExcluded(from.nameOf(file))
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

// passesLink reports whether the entry at path is one of the links of the source's route.
func (from source) passesLink(path string) bool {
	entry, _ := os.Lstat(path) // SameFile is false for nil
	return slices.ContainsFunc(from.route.Links, func(link staging.Link) bool {
		passed, _ := os.Lstat(link.Path)
		return os.SameFile(entry, passed)
	})
}

// redirectedError names a path of the plan that may have led restic to other files than were checked.
type redirectedError struct{ path string }

func (e redirectedError) Error() string {
	return e.path + " was left out, because a link or a folder on its way has changed during the backup, again and again"
}

func checkRoutes(sources []source) error {
	for _, from := range sources {
		if from.route.Changed() {
			return redirectedError{from.path}
		}
	}
	return nil
}

// withCheckedLinks calls run with a restic that can follow only the links on the routes of the sources and
// of its own files. restic opens each file by its whole path, so it would follow a link that takes the place
// of any folder that it has entered. The kernel prevents that where it can. Elsewhere, only warren's build of
// restic does.
func withCheckedLinks(sources []source, repo restic.Repository, run func(restic.Repository) error) error {
	var links []staging.Link
	for _, from := range sources {
		links = append(links, from.route.Links...)
	}
	for _, own := range []string{repo.Program, repo.Cache, os.TempDir()} {
		route, _ := staging.Trace(own) // the cache may not exist yet
		route.Close()
		links = append(links, route.Links...)
	}
	var followed []string
	for _, link := range links {
		followed = append(followed, link.Path)
	}
	slices.Sort(followed)

	// A restic that is linked dynamically cannot start there, and fails with ELOOP.
	err := detach.WithoutLinks(slices.Compact(followed), func() error { return run(repo) })
	if errors.Is(err, errors.ErrUnsupported) || errors.Is(err, syscall.ELOOP) {
		repo.BlocksLinks = true
		return run(repo)
	}
	return err
}
