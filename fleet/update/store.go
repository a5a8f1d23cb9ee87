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
	// A store keeps about two releases in all formats and both sizes.
	maxFiles  = 48
	maxStored = 1 << 30
	// spare is the disk space that packages leave to everything else, in bytes.
	spare      = 64 << 20
	partSuffix = ".part"
)

// Store is a controller's packages: a file for each, named by its hash. A new one
// displaces those that were uploaded longest ago, unless they are published. The store does
// not ask who calls.
type Store struct {
	dir  string
	free func(dir string) int64
	// published is nil in a store that publishes nothing.
	published func() *jobv1.Publication
	mu        sync.Mutex
}

// NewStore creates the folder only when it is needed.
func NewStore(dir string) *Store { return &Store{dir: dir, free: freeSpace} }

func freeSpace(dir string) int64 {
	free, _ := disk.Space(dir)
	return free
}

// Write implements PackageService.
func (s *Store) Write(_ context.Context, req *jobv1.WritePackageRequest) (*jobv1.WritePackageResponse, error) {
	hasBadSize := req.GetSize() <= 0 || req.GetSize() > maxPackage
	if !validSum(req.GetSha256()) || hasBadSize || req.GetOffset() > req.GetSize()-int64(len(req.GetData())) {
		return nil, rpc.Refuse(connect.CodeInvalidArgument, "warren update", "a package needs a SHA-256, and a size of at most %d MiB that its parts keep to", maxPackage>>20)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	stored, err := s.write(req)
	if disk.Unwritable(err) {
		err = noRoom(req.GetSize())
	}
	if err != nil {
		return nil, err
	}
	return &jobv1.WritePackageResponse{Stored: stored}, nil
}

func noRoom(size int64) error {
	return rpc.Refuse(connect.CodeFailedPrecondition, "again after freeing space there", "the controller's disk is read-only, or has less than %d MiB free", (size+spare)>>20)
}

func (s *Store) write(req *jobv1.WritePackageRequest) (stored int64, err error) {
	whole := filepath.Join(s.dir, req.GetSha256())
	part := whole + partSuffix
	if sum, err := sumOf(whole); err == nil && sum == req.GetSha256() {
		return sizeOf(whole), os.Chtimes(whole, time.Time{}, time.Now())
	}
	_ = os.Remove(whole) // a damaged copy
	if stored = sizeOf(part); len(req.GetData()) > 0 && req.GetOffset() == stored {
		if err := s.makeRoom(filepath.Base(part), req.GetSize(), stored); err != nil {
			return 0, err
		}
		if err := appendTo(part, req.GetData()); err != nil {
			return 0, err
		}
		stored += int64(len(req.GetData()))
	}
	if stored < req.GetSize() {
		return stored, nil
	}
	if sum, err := sumOf(part); err != nil || sum != req.GetSha256() {
		_ = os.Remove(part)
		return 0, cmp.Or(err, rpc.Refuse(connect.CodeInvalidArgument, "again; the file must not change meanwhile", "what was uploaded does not have the SHA-256 %.12s", req.GetSha256()))
	}
	if err := disk.SyncPath(part); err != nil {
		return 0, err
	}
	return stored, disk.Move(part, whole)
}

// makeRoom is for the file own, which is to grow from stored to size bytes.
func (s *Store) makeRoom(own string, size, stored int64) error {
	if err := os.MkdirAll(s.dir, 0o700); err != nil {
		return err
	}
	entries, err := os.ReadDir(s.dir)
	if err != nil {
		return err
	}
	var others []fs.FileInfo
	for _, e := range entries {
		if info, err := e.Info(); err == nil && e.Name() != own && !s.isPublished(e.Name()) {
			others = append(others, info)
		}
	}
	slices.SortFunc(others, func(a, b fs.FileInfo) int { return b.ModTime().Compare(a.ModTime()) })
	total := size
	for i, info := range others {
		if total += info.Size(); i+1 >= maxFiles || total > maxStored {
			_ = os.Remove(filepath.Join(s.dir, info.Name())) // else the next part tries again
		}
	}
	if s.free(s.dir) < size-stored+spare {
		return noRoom(size)
	}
	return nil
}

// Read implements PackageService.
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
