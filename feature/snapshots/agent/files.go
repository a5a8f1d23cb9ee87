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

// source is a path of the plan that exists.
type source struct {
	path string
	// target is the path without links.
	target string
	route  *staging.Route
}

// saveFiles makes one snapshot of the plan's paths. If a path is redirected while restic reads, it begins
// again. From the second time on, it leaves such a path out.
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

		s.excludes = excludes
		s.omissions = omissions
		if !isFirstTry {
			s.addOmission(redirected)
			paths = slices.DeleteFunc(paths, func(path string) bool { return filepath.Clean(path) == redirected.path })
		}
	}
}

// savePaths makes one snapshot, and picks the samples that the store will compare.
func (s *saver) savePaths(ctx context.Context, repo restic.Repository, paths []string) error {
	var sources []source
	var resticPaths []string
	for _, path := range paths {
		if !filepath.IsAbs(path) {
			s.addOmission(fmt.Errorf("%s is a path of another operating system", path))
			continue
		}
		found := source{path: filepath.Clean(path)}
		err := s.resolve(&found)
		defer found.route.Close()
		if err == nil {
			err = s.limitToLinkOwners(ctx, found)
		}
		if err != nil {
			s.addOmission(err)
			continue
		}
		given, err := s.resticPaths(ctx, found)
		s.addOmission(err)
		sources = append(sources, found)
		resticPaths = append(resticPaths, given...)
	}
	s.checkMounts(ctx, sources)
	if len(resticPaths) == 0 {
		return nil
	}

	samples := pickSamples(resticPaths, s.excludes)
	s.label.Accounts = s.accountsOf(ctx, sources)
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
	s.checkMounts(ctx, sources)
	if result.Complaints != "" {
		s.addOmission(errors.New(result.Complaints))
	}
	if result.Files == 0 || result.Snapshot == "" {
		s.addOmission(errors.New("the paths hold no file that may be saved"))
		return nil
	}
	s.addSnapshot(result, unchangedSamples(samples))
	return nil
}

// resolve sets a source's target, and its route in any case. It adds an exclude pattern for each protected
// folder below the path. It fails for a path that is missing or protected.
func (s *saver) resolve(from *source) (err error) {
	from.route, err = staging.Trace(from.path)
	if err == nil {
		from.target, err = realPath(from.path)
	}
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%s does not exist", from.path)
	} else if err != nil {
		return err
	}

	for _, protected := range s.protected {
		if _, inside := relativeInside(protected, from.target); inside {
			return fmt.Errorf("%s is in %s, which is never backed up", from.path, protected)
		}
		// restic sees the protected folder below the path, and not below the target of a link.
		if relative, inside := relativeInside(from.target, protected); inside {
			s.excludes = append(s.excludes, restic.LiteralPattern(filepath.Join(from.path, relative)))
		}
	}
	return nil
}

// resticPaths returns the paths that restic has to be given for a source. It fails for one that yields
// no file, and then still returns the paths that save its links and empty folders.
func (s *saver) resticPaths(ctx context.Context, from source) ([]string, error) {
	path := from.path
	info, err := os.Stat(path)
	if err != nil {
		return nil, err
	}

	// A file may have been swapped for a link since its route was traced.
	isFolder := info.IsDir() && !from.route.EndsInFile
	paths := []string{path}
	if !isFolder {
		paths = from.linkChain()
	} else if _, err := readEntries(path, 1); errors.Is(err, io.EOF) {
		return nil, fmt.Errorf("%s is empty", path)
	}
	// Not every release of restic applies the patterns to the paths that it is given.
	if slices.ContainsFunc(paths, s.isExcluded) {
		return nil, fmt.Errorf("%s was left out whole, because an exclude matches it or a folder above it", path)
	}

	// Given a link to a folder, restic saves only the link. Given one of its entries as well, it saves a
	// whole folder under the link's name.
	if isFolder && staging.IsLink(path) {
		paths = append(paths, s.firstEntry(path)...)
	}
	if !s.yieldsFile(ctx, path, info) {
		return paths, fmt.Errorf("%s has no file to save, but only links, empty folders or what is excluded", path)
	}
	return paths, nil
}

func (s *saver) isExcluded(path string) bool { return restic.Excluded(path, s.excludes) }

// firstEntry returns the first path in a folder that is not excluded, if there is one. It prefers a
// folder, which is less likely to be gone when restic starts.
func (s *saver) firstEntry(folder string) (first []string) {
	entries, _ := os.ReadDir(folder) // a folder that cannot be read yields no file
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

// linkChain returns the source's path, followed by what each link of its route points to, up to the file.
func (from source) linkChain() []string {
	path := from.path
	chain := []string{path}
	for {
		target, err := os.Readlink(path)
		if err != nil || !from.passesLink(path) {
			return chain
		}
		if !filepath.IsAbs(target) {
			target = filepath.Dir(path) + string(filepath.Separator) + target // Join would drop .. too early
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

// yieldsFile reports whether restic finds a regular file at a path or below it. It stops at the
// first one.
func (s *saver) yieldsFile(ctx context.Context, path string, info fs.FileInfo) bool {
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
			if s.yieldsFile(ctx, filepath.Join(path, entry.Name()), entry) {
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
