package shelf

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

// ErrHash says that what was to be put does not have the given hash.
var ErrHash = errors.New("the file does not have the hash that names it")

// Shelf is safe for concurrent use. A file that is missing gives fs.ErrNotExist.
type Shelf interface {
	// Get reads length bytes from offset on, or the rest if length is 0, and says how many follow.
	Get(ctx context.Context, name string, offset, length int64) (io.ReadCloser, int64, error)
	Size(ctx context.Context, name string) (int64, error)
	// Put replaces a file. sum is the content's SHA-256, hexadecimal.
	Put(ctx context.Context, name string, content io.Reader, size int64, sum string) error
	// Delete succeeds for a file that is missing.
	Delete(ctx context.Context, name string) error
	// Files are all below a folder, at any depth, by their last name.
	Files(ctx context.Context, folder string) ([]File, error)
	// Folders are those at the top.
	Folders(ctx context.Context) ([]string, error)
	// Free is how many bytes machines may still add.
	Free() int64
}

// File is an entry of a listing, as restic's REST protocol has it.
type File struct {
	Name     string    `json:"name"`
	Size     int64     `json:"size"`
	Modified time.Time `json:"-"`
}

// Read gives a whole file of at most limit bytes.
func Read(ctx context.Context, s Shelf, name string, limit int64) ([]byte, error) {
	r, size, err := s.Get(ctx, name, 0, 0)
	if err != nil {
		return nil, err
	}
	defer r.Close()
	if size > limit {
		return nil, fmt.Errorf("%s has more than %d bytes", name, limit)
	}
	return io.ReadAll(io.LimitReader(r, size))
}

// Write replaces a whole file.
func Write(ctx context.Context, s Shelf, name string, data []byte) error {
	return s.Put(ctx, name, bytes.NewReader(data), int64(len(data)), Sum(data))
}

// Sum is the hash that Put takes.
func Sum(data []byte) string {
	sum := sha256.Sum256(data)
	return hex.EncodeToString(sum[:])
}
