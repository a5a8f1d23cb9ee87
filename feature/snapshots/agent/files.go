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
	// links are the users' links on the way to the target.
	links []staging.Link
}

// saveFiles makes one snapshot of the plan's paths, and picks the samples that the store will compare.
func (s *saver) saveFiles(ctx context.Context, repo restic.Repository) error {
	var sources []source
	var resticPaths []string
	for _, path := range s.plan.GetPaths() {
		found, err := s.resolve(path)
		if err == nil {
			err = s.limitToLinkOwners(ctx, found)
		}
		if err != nil {
			s.addOmission(err)
			continue
		}
		paths, err := s.resticPaths(ctx, found)
		s.addOmission(err)
		sources = append(sources, found)
		resticPaths = append(resticPaths, paths...)
	}
	s.checkMounts(ctx, sources)
	if len(resticPaths) == 0 {
		return nil
	}

	samples := pickSamples(resticPaths, s.excludes)
	s.label.Accounts = staging.LocalAccounts()
	result, err := repo.Backup(ctx, s.label, resticPaths, s.excludes, s.reportProgress)
	if err != nil {
		return err
	}
	s.checkMounts(ctx, sources)
	s.checkLinks(sources)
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

// resolve finds a path of the plan, and adds an exclude pattern for each protected folder below it. It
// fails for a path that is missing or protected.
func (s *saver) resolve(path string) (source, error) {
	if !filepath.IsAbs(path) {
		return source{}, fmt.Errorf("%s is a path of another operating system", path)
	}
	path = filepath.Clean(path)
	target, err := realPath(path)
	if errors.Is(err, fs.ErrNotExist) {
		return source{}, fmt.Errorf("%s does not exist", path)
	} else if err != nil {
		return source{}, err
	}
	links, err := staging.UsersLinks(path)
	if err != nil {
		return source{}, fmt.Errorf("%w (to save what it leads to, make that a path of the plan)", err)
	}

	for _, protected := range s.protected {
		if _, inside := relativeInside(protected, target); inside {
			return source{}, fmt.Errorf("%s is in %s, which is never backed up", path, protected)
		}
		// restic sees the protected folder below path, and not below the target of a link.
		if relative, inside := relativeInside(target, protected); inside {
			s.excludes = append(s.excludes, restic.LiteralPattern(filepath.Join(path, relative)))
		}
	}
	return source{path: path, target: target, links: links}, nil
}

// resticPaths returns the paths that restic has to be given for a source. It fails for one that yields
// no file, and then still returns the paths that save its links and empty folders.
func (s *saver) resticPaths(ctx context.Context, from source) ([]string, error) {
	path := from.path
	info, err := os.Stat(path)
	if err != nil {
		return nil, err
	}

	paths := []string{path}
	if !info.IsDir() {
		paths = linkChain(path)
	} else if _, err := readEntries(path, 1); errors.Is(err, io.EOF) {
		return nil, fmt.Errorf("%s is empty", path)
	}
	// Not every release of restic applies the patterns to the paths that it is given.
	if slices.ContainsFunc(paths, s.isExcluded) {
		return nil, fmt.Errorf("%s was left out whole, because an exclude matches it or a folder above it", path)
	}

	// Given a link to a folder, restic saves only the link. Given one of its entries as well, it saves a
	// whole folder under the link's name.
	if info.IsDir() && staging.IsLink(path) {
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

// linkChain returns a path, followed by what each link points to, up to the file.
func linkChain(path string) []string {
	chain := []string{path}
	for {
		target, err := os.Readlink(path)
		if err != nil {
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
