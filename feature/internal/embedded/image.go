package embedded

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"warren/api/warren/job/v1/jobv1connect"
	"warren/fleet/update"
	"warren/internal/disk"
	"warren/internal/small"
	"warren/node/fault"
)

// badHashPause is how long to wait before fetching a program again that has arrived with a wrong
// hash.
const badHashPause = 10 * time.Minute

// Image is the compressed executable of an embedded program. The full build of warren carries it in
// its binary. The small build knows only its hash, and fetches it from the controllers. An Image is
// safe for concurrent use.
type Image struct {
	// InUse reports whether the program has work on this machine, even if the machine's role does
	// not call for it. It may be nil.
	InUse func() bool

	name          string
	embeddedFiles fs.FS
	// sha256Hex returns the hash of the compressed file, or "" if this build has no such program.
	sha256Hex func() string
	// fetchSize is the length of the file to fetch, in bytes. It is 0 in the full build.
	fetchSize int64

	// The small build sets these when the node opens its features. path is where it keeps the
	// fetched file.
	path         string
	packageStore jobv1connect.PackageServiceClient
	machineName  func() string

	// isIntact is set if the file at path had the right hash when it was last read.
	isIntact atomic.Bool
	// lastFetchErr is why the last download failed.
	lastFetchErr atomic.Pointer[error]
	// fetchLock is held during a download, and guards nextFetchAt. It is a channel so that the wait
	// for it can be cancelled.
	fetchLock   chan struct{}
	nextFetchAt time.Time
}

// NewImage returns the image of the program that the full build carries in embeddedFiles, as
// built/GOARCH/NAME.zst.
func NewImage(name string, embeddedFiles fs.FS) *Image {
	i := &Image{name: name, embeddedFiles: embeddedFiles, fetchLock: make(chan struct{}, 1)}
	i.sha256Hex = sync.OnceValue(i.hashEmbeddedFile)
	if sum, size := small.Program(name); sum != "" {
		i.sha256Hex = func() string { return sum }
		i.fetchSize = size
	}
	return i
}

func (i *Image) mustBeFetched() bool { return i.fetchSize > 0 }

// openUnchecked opens the compressed file without checking its hash.
func (i *Image) openUnchecked() (fs.File, error) {
	if i.mustBeFetched() {
		return os.Open(i.path)
	}
	return i.embeddedFiles.Open("built/" + runtime.GOARCH + "/" + i.name + ".zst")
}

func (i *Image) hashEmbeddedFile() string {
	f, err := i.openUnchecked()
	if err != nil {
		return ""
	}
	defer f.Close()

	h := sha256.New()
	_, _ = io.Copy(h, f) // cannot fail, since the file is in memory
	return hex.EncodeToString(h.Sum(nil))
}

// Known reports whether this build carries the program or can fetch it.
func (i *Image) Known() bool {
	f, err := i.openUnchecked()
	if err != nil {
		return i.mustBeFetched()
	}
	defer f.Close()
	return true
}

// openChecked returns the compressed program, ready to be unpacked and run. A fetched file is read
// into memory and checked on each call, so it cannot change between the check and its use.
func (i *Image) openChecked() (io.ReadCloser, error) {
	if !i.mustBeFetched() {
		f, err := i.openUnchecked()
		if err != nil {
			return nil, i.errNotBuilt()
		}
		return f, nil
	}

	content, err := os.ReadFile(i.path)
	intact := err == nil && fmt.Sprintf("%x", sha256.Sum256(content)) == i.sha256Hex()
	i.isIntact.Store(intact)
	if !intact {
		return nil, fmt.Errorf("the %s program in %s is damaged or gone, so it is fetched again", i.name, i.path)
	}
	return io.NopCloser(bytes.NewReader(content)), nil
}

func (i *Image) errNotBuilt() error {
	return fmt.Errorf("this build of warren carries no %s program; make build adds it", i.name)
}

// Missing returns an error that says why the small build does not have the program. It returns nil
// once the program has been fetched, and always in the full build.
func (i *Image) Missing() error {
	if !i.mustBeFetched() || i.isIntact.Load() {
		return nil
	}
	if i.packageStore == nil {
		return fault.New(fault.Unavailable, "the small package of warren has no %s program", i.name).Try("again when a controller answers, or with the full package")
	}
	return fault.New(fault.Unavailable, "the %s program is missing: %s", i.name, i.missingReason()).
		Try("warren update %s -- dist/* dist-device/* on an admin's machine, or install the full package", i.machineName())
}

func (i *Image) missingReason() string {
	if err := i.lastFetchErr.Load(); err != nil {
		return (*err).Error()
	}
	return "it is being fetched from the controllers"
}

// Fetch downloads the program if it is missing, and then returns the result of Missing. It can take
// minutes.
func (i *Image) Fetch(ctx context.Context) error {
	if err := i.Missing(); err == nil || i.packageStore == nil {
		return err
	}

	select {
	case i.fetchLock <- struct{}{}:
		defer func() { <-i.fetchLock }()
	case <-ctx.Done():
		return ctx.Err()
	}
	// Another call may have fetched the program meanwhile. After a wrong hash, no download starts
	// before nextFetchAt.
	if i.isIntact.Load() || time.Now().Before(i.nextFetchAt) {
		return i.Missing()
	}

	err := i.downloadFile(ctx)
	switch {
	case err == nil:
		i.isIntact.Store(true)
		i.lastFetchErr.Store(nil)
		return nil
	case errors.Is(err, update.ErrNotStored):
		err = fmt.Errorf("no controller has it for this version on %s", runtime.GOARCH)
	case errors.Is(err, update.ErrAltered):
		err = errors.New("the controllers' copy is altered or cut short")
		i.nextFetchAt = time.Now().Add(badHashPause)
	case errors.Is(err, update.ErrNotFetched):
		err = errors.New("no controller that has it answers")
	}

	i.lastFetchErr.Store(&err)
	return i.Missing()
}

func (i *Image) downloadFile(ctx context.Context) error {
	if err := os.MkdirAll(filepath.Dir(i.path), 0o700); err != nil {
		return err
	}
	partialPath := i.path + ".part"
	if err := update.Download(ctx, i.packageStore, i.sha256Hex(), i.fetchSize, partialPath); err != nil {
		return err
	}
	return disk.Move(partialPath, i.path)
}
