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

// ErrNotPublished says that a hash is not that of a published package.
var ErrNotPublished = errors.New("the package is not published")

// NewPublishingStore is NewStore for a controller. published returns the checked publication in
// force, or nil. Its packages are never displaced.
func NewPublishingStore(dir string, published func() *jobv1.Publication) *Store {
	return &Store{dir: dir, free: freeSpace, published: published}
}

func (s *Store) isPublished(sum string) bool {
	return s.published != nil &&
		slices.ContainsFunc(s.published().GetPackages(), func(p *jobv1.PublishedPackage) bool { return p.GetSha256() == sum })
}

// OpenPublished opens a package only if it is published. The error is fs.ErrNotExist where this
// store has no copy yet.
func (s *Store) OpenPublished(sum string) (fs.File, error) {
	if !s.isPublished(sum) {
		return nil, ErrNotPublished
	}
	return os.Open(filepath.Join(s.dir, sum))
}

// CopyPublished fetches the published packages that this store lacks. One call runs at a time.
func (s *Store) CopyPublished(ctx context.Context, from jobv1connect.PackageServiceClient) error {
	var failures []error
	for _, p := range s.published().GetPackages() {
		if sizeOf(filepath.Join(s.dir, p.GetSha256())) != p.GetSize() {
			failures = append(failures, s.copyFrom(ctx, from, p))
		}
	}
	return errors.Join(failures...)
}

func (s *Store) copyFrom(ctx context.Context, from jobv1connect.PackageServiceClient, p *jobv1.PublishedPackage) error {
	whole := filepath.Join(s.dir, p.GetSha256())
	part := whole + ".copy" // apart from an upload of the same package
	s.mu.Lock()
	if sizeOf(whole) != p.GetSize() {
		_ = os.Remove(whole) // a copy that is cut, which this store would fetch from itself
	}
	err := s.makeRoom(filepath.Base(part), p.GetSize(), sizeOf(part))
	s.mu.Unlock()
	if err != nil {
		return err
	}
	if err := Download(ctx, from, p.GetSha256(), p.GetSize(), part); err != nil {
		return err
	}
	return disk.Move(part, whole)
}
