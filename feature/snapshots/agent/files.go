package agent

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"warren/feature/snapshots/restic"
	"warren/feature/snapshots/staging"
)

// source is a path of the plan that exists on this machine.
type source struct {
	path string
	// target is path with all links resolved.
	target string
	// route records the folders and links on the way to path, and detects changes to them.
	route *staging.Route
}

// saveFiles makes one snapshot of the plan's paths. It starts again if a path is redirected while
// restic reads, that is, if a link or a folder on the way to the path changes. From the second try
// on, it leaves such a path out.
func (s *saver) saveFiles(ctx context.Context, repo restic.Repository) error {
	paths := slices.Clone(s.plan.GetPaths())
	for isFirstTry := true; ; isFirstTry = false {
		excludes := slices.Clip(s.excludes)
		omissions := slices.Clip(s.omissions)
		err := s.savePaths(ctx, repo, paths)
		redirected, isRedirected := errors.AsType[redirectedError](err)
		if !isRedirected {
			return err
		}

		// Forget the excludes and omissions that the abandoned try has added.
		s.excludes = excludes
		s.omissions = omissions
		if !isFirstTry {
			s.addOmission(redirected)
			paths = slices.DeleteFunc(paths, func(path string) bool { return filepath.Clean(path) == redirected.path })
		}
	}
}

// savePaths makes one snapshot of paths, and picks the samples with which the store will verify it.
// It returns a redirectedError if a path is redirected meanwhile.
func (s *saver) savePaths(ctx context.Context, repo restic.Repository, paths []string) error {
	// Check each path of the plan. A path that cannot be saved becomes an omission.
	var sources []source
	var resticPaths []string
	for _, path := range paths {
		if !filepath.IsAbs(path) {
			s.addOmission(fmt.Errorf("%s is a path of another operating system", path))
			continue
		}

		src := source{path: filepath.Clean(path)}
		err := s.resolveSource(&src)
		defer src.route.Close()
		if err == nil {
			err = s.excludeUnreadable(ctx, src)
		}
		if err != nil {
			s.addOmission(err)
			continue
		}

		srcPaths, err := s.resticPathsFor(ctx, src)
		s.addOmission(err)
		sources = append(sources, src)
		resticPaths = append(resticPaths, srcPaths...)
	}

	s.checkMounts(ctx, sources)
	if len(resticPaths) == 0 {
		return nil
	}

	samples := pickSamples(resticPaths, s.excludes)
	s.label.Accounts = s.accountsOf(ctx, sources)
	// Refuse the snapshot if a path was redirected while restic was reading.
	repo.ApproveSnapshot = func() error {
		return s.machine.WithHostFiles(func() error { return checkRoutes(sources) })
	}

	var result restic.Result
	err := withCheckedLinks(sources, repo, func(repo restic.Repository) (err error) {
		result, err = repo.Backup(ctx, s.label, resticPaths, s.excludes, s.reportProgress)
		return err
	})
	if err != nil {
		return err
	}

	// Check the mounts again, since a disk may have gone during the backup.
	s.checkMounts(ctx, sources)
	if result.FileErrors != "" {
		s.addOmission(errors.New(result.FileErrors))
	}
	if result.Files == 0 || result.Snapshot == "" {
		s.addOmission(errors.New("the paths hold no file that may be saved"))
		return nil
	}
	s.addSnapshot(result, unchangedSamples(samples))
	return nil
}

// resolveSource sets a source's route and target. The route is set even after an error. It also
// adds an exclude pattern for each protected folder below the path. It fails if the path is missing
// or protected.
func (s *saver) resolveSource(src *source) (err error) {
	src.route, err = staging.Trace(src.path)
	if err == nil {
		src.target, err = realPath(src.path)
	}
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%s does not exist", src.path)
	} else if err != nil {
		return err
	}

	for _, protected := range s.protectedFolders {
		if _, inside := relativeInside(protected, src.target); inside {
			return fmt.Errorf("%s is in %s, which is never backed up", src.path, protected)
		}
		// The pattern has to name the protected folder as restic sees it: below path, and not below
		// target.
		if relative, inside := relativeInside(src.target, protected); inside {
			s.excludes = append(s.excludes, restic.LiteralPattern(filepath.Join(src.path, relative)))
		}
	}
	return nil
}

// resticPathsFor returns the paths to give to restic for a source. It returns an error if the
// source contains no file to save. If the source has links or empty folders, it returns the paths
// along with that error, so that those are still saved.
func (s *saver) resticPathsFor(ctx context.Context, src source) ([]string, error) {
	path := src.path
	info, err := os.Stat(path)
	if err != nil {
		return nil, err
	}

	// Consult the route too, since a file may have been replaced by a link to a folder since it was
	// traced.
	isFolder := info.IsDir() && !src.route.EndsInFile
	paths := []string{path}
	if !isFolder {
		paths = src.linkChain()
	} else if _, err := readEntries(path, 1); errors.Is(err, io.EOF) {
		return nil, fmt.Errorf("%s is empty", path)
	}

	// Not every release of restic applies the patterns to the paths that it is given.
	if slices.ContainsFunc(paths, s.isExcluded) {
		return nil, fmt.Errorf("%s was left out whole, because an exclude matches it or a folder above it", path)
	}

	// Given a link to a folder, restic saves only the link. If it is also given an entry of that
	// folder, it saves the whole folder under the link's name.
	if isFolder && staging.IsLink(path) {
		paths = append(paths, s.firstEntry(path)...)
	}
	if !s.hasFileToSave(ctx, path, info) {
		return paths, fmt.Errorf("%s has no file to save, but only links, empty folders or what is excluded", path)
	}
	return paths, nil
}

func (s *saver) isExcluded(path string) bool { return restic.IsExcluded(path, s.excludes) }

// firstEntry returns a slice with the path of one entry in folder that is not excluded, or nil if
// there is none. It prefers a subfolder, which is less likely to be gone when restic starts.
func (s *saver) firstEntry(folder string) (first []string) {
	entries, _ := os.ReadDir(folder) // an unreadable folder has no entry to save
	for _, entry := range entries {
		path := filepath.Join(folder, entry.Name())
		switch {
		case s.isExcluded(path):
		case entry.IsDir():
			return []string{path}
		case first == nil:
			first = []string{path}
		}
	}
	return first
}

// linkChain returns the source's path and, if that is a link, each further link target up to the
// final file. It follows only links that are on the source's route.
func (src source) linkChain() []string {
	path := src.path
	chain := []string{path}
	for {
		target, err := os.Readlink(path)
		if err != nil || !src.isLinkOnRoute(path) {
			return chain
		}
		if !filepath.IsAbs(target) {
			// Concatenate, since filepath.Join would remove ".." before links are resolved.
			target = filepath.Dir(path) + string(filepath.Separator) + target
		}

		folder, name := filepath.Split(target)
		folder, err = realPath(folder)
		path = filepath.Join(folder, name)
		if err != nil || slices.Contains(chain, path) {
			return chain
		}
		chain = append(chain, path)
	}
}

// hasFileToSave reports whether restic would find a regular file at or below path. It stops at the
// first one.
func (s *saver) hasFileToSave(ctx context.Context, path string, info fs.FileInfo) bool {
	if ctx.Err() != nil || s.isExcluded(path) || isOnlineOnly(info) {
		return false
	}
	if !info.IsDir() {
		return info.Mode().IsRegular()
	}

	folder, err := os.Open(path)
	if err != nil {
		return false
	}
	defer folder.Close()

	for {
		entries, err := folder.Readdir(100)
		for _, entry := range entries {
			if s.hasFileToSave(ctx, filepath.Join(path, entry.Name()), entry) {
				return true
			}
		}
		if err != nil {
			return false
		}
	}
}

// relativeInside returns path relative to folder, and whether path is that folder or lies below it.
func relativeInside(folder, path string) (relative string, inside bool) {
	relative, err := filepath.Rel(folder, path)
	return relative, err == nil && filepath.IsLocal(relative)
}
