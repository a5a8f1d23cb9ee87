package backend

import (
	"context"
	"io"
	"os"
)

// HostFolder is a Folder in the host's file system, which a service manager may hide from the node
// or make read-only. Each call therefore goes through WithHostFiles. HostFolder keeps no file open
// between calls, so its disk can be mounted and unmounted at any time.
type HostFolder struct {
	Folder Folder
	// WithHostFiles runs a function with access to the host's file system, outside the service's
	// sandbox.
	WithHostFiles func(func() error) error
}

// Create makes the folder and its parents.
func (h HostFolder) Create() error {
	return h.WithHostFiles(func() error { return os.MkdirAll(string(h.Folder), 0o700) })
}

// Get implements Backend.
func (h HostFolder) Get(ctx context.Context, name string, offset, length int64) (content io.ReadCloser, size int64, err error) {
	err = h.WithHostFiles(func() error {
		content, size, err = h.Folder.Get(ctx, name, offset, length)
		return err
	})
	return content, size, err
}

// Size implements Backend.
func (h HostFolder) Size(ctx context.Context, name string) (size int64, err error) {
	err = h.WithHostFiles(func() error {
		size, err = h.Folder.Size(ctx, name)
		return err
	})
	return size, err
}

// Put implements Backend.
func (h HostFolder) Put(ctx context.Context, name string, content io.Reader, size int64, sum string) error {
	return h.WithHostFiles(func() error { return h.Folder.Put(ctx, name, content, size, sum) })
}

// RemoveStaleUploads calls Folder.RemoveStaleUploads with access to the host's files.
func (h HostFolder) RemoveStaleUploads() {
	_ = h.WithHostFiles(func() error { // the next call tries again
		h.Folder.RemoveStaleUploads()
		return nil
	})
}

// Delete implements Backend.
func (h HostFolder) Delete(ctx context.Context, name string) error {
	return h.WithHostFiles(func() error { return h.Folder.Delete(ctx, name) })
}

// DeleteFolder implements Backend.
func (h HostFolder) DeleteFolder(ctx context.Context, folder string) error {
	return h.WithHostFiles(func() error { return h.Folder.DeleteFolder(ctx, folder) })
}

// Files implements Backend.
func (h HostFolder) Files(ctx context.Context, folder string) (files []File, err error) {
	err = h.WithHostFiles(func() error {
		files, err = h.Folder.Files(ctx, folder)
		return err
	})
	return files, err
}

// Folders implements Backend.
func (h HostFolder) Folders(ctx context.Context) (names []string, err error) {
	err = h.WithHostFiles(func() error {
		names, err = h.Folder.Folders(ctx)
		return err
	})
	return names, err
}

// Free implements Backend. It returns 0 if the folder cannot be reached.
func (h HostFolder) Free() (free int64) {
	_ = h.WithHostFiles(func() error {
		free = h.Folder.Free()
		return nil
	})
	return free
}
