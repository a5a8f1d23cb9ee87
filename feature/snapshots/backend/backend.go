package backend

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"time"
)

// ErrHash is returned by Put when the content does not have the given hash.
var ErrHash = errors.New("the file does not have the hash that names it")

// Backend holds the files of one store. It is safe for concurrent use. Get and Size return
// fs.ErrNotExist for a missing file.
type Backend interface {
	// Get opens a file to read length bytes at offset, or the rest of the file if length is 0. It
	// also returns the number of bytes that the reader will yield. The caller closes the reader.
	Get(ctx context.Context, name string, offset, length int64) (io.ReadCloser, int64, error)
	// Size returns a file's size in bytes.
	Size(ctx context.Context, name string) (int64, error)
	// Put creates or replaces a file. sum is the content's SHA-256, in hexadecimal.
	Put(ctx context.Context, name string, content io.Reader, size int64, sum string) error
	// Delete removes a file. It also succeeds if the file is missing.
	Delete(ctx context.Context, name string) error
	// DeleteFolder removes a folder and its contents. It also succeeds if the folder is missing.
	DeleteFolder(ctx context.Context, folder string) error
	// Files lists the files at any depth below a folder, each by its base name.
	Files(ctx context.Context, folder string) ([]File, error)
	// Folders lists the top-level folders.
	Folders(ctx context.Context) ([]string, error)
	// Free returns how many more bytes machines may upload to the store. The result may be
	// negative.
	Free() int64
}

// File is an entry of a listing. Its JSON form follows restic's REST protocol.
type File struct {
	Name     string    `json:"name"`
	Size     int64     `json:"size"`
	Modified time.Time `json:"-"`
}

// Read returns a whole file. It fails if the file has more than limit bytes.
func Read(ctx context.Context, b Backend, name string, limit int64) ([]byte, error) {
	r, size, err := b.Get(ctx, name, 0, 0)
	if err != nil {
		return nil, err
	}
	defer r.Close()

	if size > limit {
		return nil, fmt.Errorf("%s has more than %d bytes", name, limit)
	}
	return io.ReadAll(io.LimitReader(r, size))
}

// Write creates or replaces a whole file.
func Write(ctx context.Context, b Backend, name string, data []byte) error {
	return b.Put(ctx, name, bytes.NewReader(data), int64(len(data)), Sum(data))
}

// Sum returns the SHA-256 of data in hexadecimal, as Put expects it.
func Sum(data []byte) string {
	sum := sha256.Sum256(data)
	return hex.EncodeToString(sum[:])
}
