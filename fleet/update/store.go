package update

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"connectrpc.com/connect/v2"

	jobv1 "warren/api/warren/job/v1"
	"warren/internal/disk"
	"warren/internal/rpc"
)

const (
	// PartSize is how many bytes of a package travel in one call.
	PartSize = 512 << 10
	// With these limits on its files and their total bytes, a store keeps about two releases in all
	// formats and both sizes.
	maxFiles       = 48
	maxStoredBytes = 1 << 30
	// reservedSpace is the disk space, in bytes, that packages must leave free.
	reservedSpace = 64 << 20
	partSuffix    = ".part"
)

// Store holds a controller's packages, each in a file that is named by its hash. To make room for a
// new package, it evicts the unpublished packages that were uploaded longest ago. The store does
// not check who is calling.
type Store struct {
	dir       string
	freeSpace func(dir string) int64
	// published is nil in a store that publishes nothing.
	published func() *jobv1.Publication
	mu        sync.Mutex
}

// NewStore returns a store in dir. The folder is created only when it is needed.
func NewStore(dir string) *Store { return &Store{dir: dir, freeSpace: freeSpace} }

func freeSpace(dir string) int64 {
	free, _ := disk.Space(dir)
	return free
}

// Write implements PackageService. It appends one part of an upload, and returns the number of
// bytes stored so far.
func (s *Store) Write(_ context.Context, req *jobv1.WritePackageRequest) (*jobv1.WritePackageResponse, error) {
	hasBadSize := req.GetSize() <= 0 || req.GetSize() > maxPackageSize
	if !validSum(req.GetSha256()) || hasBadSize || req.GetOffset() > req.GetSize()-int64(len(req.GetData())) {
		return nil, rpc.Refuse(connect.CodeInvalidArgument, "warren update", "a package needs a SHA-256, and a size of at most %d MiB that its parts keep to", maxPackageSize>>20)
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	stored, err := s.writePart(req)
	if disk.Unwritable(err) {
		err = noRoomError(req.GetSize())
	}
	if err != nil {
		return nil, err
	}
	return &jobv1.WritePackageResponse{Stored: stored}, nil
}

func noRoomError(size int64) error {
	return rpc.Refuse(connect.CodeFailedPrecondition, "again after freeing space there", "the controller's disk is read-only, or has less than %d MiB free", (size+reservedSpace)>>20)
}

// writePart appends the request's data if it continues the partial file. Once that file is
// complete, writePart checks its hash and renames it. The caller must hold s.mu.
func (s *Store) writePart(req *jobv1.WritePackageRequest) (stored int64, err error) {
	finalPath := filepath.Join(s.dir, req.GetSha256())
	partialPath := finalPath + partSuffix
	// If the package is already there, only its time is renewed, which delays its eviction.
	if sum, err := hashFile(finalPath); err == nil && sum == req.GetSha256() {
		return fileSize(finalPath), os.Chtimes(finalPath, time.Time{}, time.Now())
	}
	_ = os.Remove(finalPath) // a damaged copy

	if stored = fileSize(partialPath); len(req.GetData()) > 0 && req.GetOffset() == stored {
		if err := s.makeRoom(filepath.Base(partialPath), req.GetSize(), stored); err != nil {
			return 0, err
		}
		if err := appendToFile(partialPath, req.GetData()); err != nil {
			return 0, err
		}
		stored += int64(len(req.GetData()))
	}
	if stored < req.GetSize() {
		return stored, nil
	}

	if sum, err := hashFile(partialPath); err != nil || sum != req.GetSha256() {
		_ = os.Remove(partialPath)
		return 0, cmp.Or(err, rpc.Refuse(connect.CodeInvalidArgument, "again; the file must not change meanwhile", "what was uploaded does not have the SHA-256 %.12s", req.GetSha256()))
	}
	if err := disk.SyncPath(partialPath); err != nil {
		return 0, err
	}
	return stored, disk.Move(partialPath, finalPath)
}

// makeRoom prepares for the file name to grow from stored to size bytes. It evicts the oldest
// unpublished files that exceed the store's limits, and fails if the disk is still too full.
func (s *Store) makeRoom(name string, size, stored int64) error {
	if err := os.MkdirAll(s.dir, 0o700); err != nil {
		return err
	}
	entries, err := os.ReadDir(s.dir)
	if err != nil {
		return err
	}

	var evictable []fs.FileInfo
	for _, e := range entries {
		if info, err := e.Info(); err == nil && e.Name() != name && !s.isPublished(e.Name()) {
			evictable = append(evictable, info)
		}
	}

	// Keep the newest files that fit within the limits, and evict the rest.
	slices.SortFunc(evictable, func(a, b fs.FileInfo) int { return b.ModTime().Compare(a.ModTime()) })

	total := size
	for i, info := range evictable {
		// The new file counts towards both limits.
		if total += info.Size(); i+1 >= maxFiles || total > maxStoredBytes {
			_ = os.Remove(filepath.Join(s.dir, info.Name())) // if this fails, the next part tries again
		}
	}

	if s.freeSpace(s.dir) < size-stored+reservedSpace {
		return noRoomError(size)
	}
	return nil
}

// Read implements PackageService. It returns up to PartSize bytes of a package, from an offset.
func (s *Store) Read(_ context.Context, req *jobv1.ReadPackageRequest) (*jobv1.ReadPackageResponse, error) {
	if !validSum(req.GetSha256()) || req.GetOffset() < 0 {
		return nil, rpc.Refuse(connect.CodeInvalidArgument, "warren update", "a package is read by its SHA-256, from an offset within it")
	}

	f, err := os.Open(filepath.Join(s.dir, req.GetSha256()))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, rpc.Refuse(connect.CodeNotFound, "warren update, which uploads it again", "no controller has the package %.12s", req.GetSha256())
	}
	if err != nil {
		return nil, err
	}
	defer f.Close()

	data := make([]byte, PartSize)
	n, err := f.ReadAt(data, req.GetOffset())
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, fmt.Errorf("read a package: %w", err)
	}
	return &jobv1.ReadPackageResponse{Data: data[:n]}, nil
}
