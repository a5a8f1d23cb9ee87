package update

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	jobv1 "warren/api/warren/job/v1"
	"warren/api/warren/job/v1/jobv1connect"
	"warren/internal/disk"
)

// ErrNotPublished means that no published package has the requested hash.
var ErrNotPublished = errors.New("the package is not published")

// NewPublishingStore is like NewStore, but for a controller. published must return the current,
// verified publication, or nil. The store never evicts the packages of that publication.
func NewPublishingStore(dir string, published func() *jobv1.Publication) *Store {
	return &Store{dir: dir, freeSpace: freeSpace, published: published}
}

func (s *Store) isPublished(sum string) bool {
	return s.published != nil &&
		slices.ContainsFunc(s.published().GetPackages(), func(p *jobv1.PublishedPackage) bool { return p.GetSha256() == sum })
}

// OpenPublished opens a package only if it is published. The error is fs.ErrNotExist if this store
// has no copy yet.
func (s *Store) OpenPublished(sum string) (fs.File, error) {
	if !s.isPublished(sum) {
		return nil, ErrNotPublished
	}
	return os.Open(filepath.Join(s.dir, sum))
}

// CopyPublished fetches the published packages that this store lacks. Calls must not overlap.
func (s *Store) CopyPublished(ctx context.Context, from jobv1connect.PackageServiceClient) error {
	var failures []error
	for _, p := range s.published().GetPackages() {
		if fileSize(filepath.Join(s.dir, p.GetSha256())) != p.GetSize() {
			failures = append(failures, s.copyPackage(ctx, from, p))
		}
	}
	return errors.Join(failures...)
}

func (s *Store) copyPackage(ctx context.Context, from jobv1connect.PackageServiceClient, p *jobv1.PublishedPackage) error {
	finalPath := filepath.Join(s.dir, p.GetSha256())
	partialPath := finalPath + ".copy" // distinct from an upload of the same package

	s.mu.Lock()
	if fileSize(finalPath) != p.GetSize() {
		// Remove a truncated file, or this store would fetch the package from itself.
		_ = os.Remove(finalPath)
	}
	err := s.makeRoom(filepath.Base(partialPath), p.GetSize(), fileSize(partialPath))
	s.mu.Unlock()
	if err != nil {
		return err
	}

	if err := Download(ctx, from, p.GetSha256(), p.GetSize(), partialPath); err != nil {
		return err
	}
	return disk.Move(partialPath, finalPath)
}
