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

// alteredPause is how long a program is not fetched again after it has arrived with a wrong hash.
const alteredPause = 10 * time.Minute

// Image is the compressed file of a program. The full build carries it, and the small build fetches
// it. Any goroutine may use it.
type Image struct {
	// InUse reports whether the program has work, whatever the machine's role is. It may be nil.
	InUse func() bool

	name  string
	built fs.FS
	// sum is the SHA-256 of the file, and empty if the build knows no such program.
	sum func() string
	// size is the length of the file to fetch, in bytes. It is 0 in the full build.
	size int64

	// These are set when the node opens its features.
	path    string
	from    jobv1connect.PackageServiceClient
	machine func() string

	// kept tells that path had the right hash when it was last read.
	kept atomic.Bool
	// failure is why the last download failed.
	failure atomic.Pointer[error]
	// fetching is held during a download, and guards notBefore.
	fetching  chan struct{}
	notBefore time.Time
}

// NewImage is the program that the full build carries as built/GOARCH/NAME.zst.
func NewImage(name string, built fs.FS) *Image {
	i := &Image{name: name, built: built, fetching: make(chan struct{}, 1)}
	i.sum = sync.OnceValue(i.carriedSum)
	if sum, size := small.Program(name); sum != "" {
		i.sum = func() string { return sum }
		i.size = size
	}
	return i
}

func (i *Image) leftOut() bool { return i.size > 0 }

// file opens the image without checking it.
func (i *Image) file() (fs.File, error) {
	if i.leftOut() {
		return os.Open(i.path)
	}
	return i.built.Open("built/" + runtime.GOARCH + "/" + i.name + ".zst")
}

func (i *Image) carriedSum() string {
	f, err := i.file()
	if err != nil {
		return ""
	}
	defer f.Close()
	h := sha256.New()
	_, _ = io.Copy(h, f) // it is in memory
	return hex.EncodeToString(h.Sum(nil))
}

// Known reports whether this build carries the program or can fetch it.
func (i *Image) Known() bool {
	f, err := i.file()
	if err != nil {
		return i.leftOut()
	}
	defer f.Close()
	return true
}

// open returns the bytes to run. A fetched file is checked each time, and what is checked is what runs.
func (i *Image) open() (io.ReadCloser, error) {
	if !i.leftOut() {
		f, err := i.file()
		if err != nil {
			return nil, i.notBuilt()
		}
		return f, nil
	}
	content, err := os.ReadFile(i.path)
	intact := err == nil && fmt.Sprintf("%x", sha256.Sum256(content)) == i.sum()
	i.kept.Store(intact)
	if !intact {
		return nil, fmt.Errorf("the %s program in %s is damaged or gone, so it is fetched again", i.name, i.path)
	}
	return io.NopCloser(bytes.NewReader(content)), nil
}

func (i *Image) notBuilt() error {
	return fmt.Errorf("this build of warren carries no %s program; make build adds it", i.name)
}

// Missing says why the small build does not have the program. It is nil otherwise.
func (i *Image) Missing() error {
	if !i.leftOut() || i.kept.Load() {
		return nil
	}
	if i.from == nil {
		return fault.New(fault.Unavailable, "the small package of warren has no %s program", i.name).Try("again when a controller answers, or with the full package")
	}
	return fault.New(fault.Unavailable, "the %s program is missing: %s", i.name, i.why()).
		Try("warren update %s -- dist/* dist-device/* on an admin's machine, or install the full package", i.machine())
}

func (i *Image) why() string {
	if err := i.failure.Load(); err != nil {
		return (*err).Error()
	}
	return "it is being fetched from the controllers"
}

// Fetch downloads the program if it is missing, and returns Missing. It can take minutes.
func (i *Image) Fetch(ctx context.Context) error {
	if err := i.Missing(); err == nil || i.from == nil {
		return err
	}
	select {
	case i.fetching <- struct{}{}:
		defer func() { <-i.fetching }()
	case <-ctx.Done():
		return ctx.Err()
	}
	if i.kept.Load() || time.Now().Before(i.notBefore) {
		return i.Missing()
	}
	err := i.download(ctx)
	switch {
	case err == nil:
		i.kept.Store(true)
		i.failure.Store(nil)
		return nil
	case errors.Is(err, update.ErrNotStored):
		err = fmt.Errorf("no controller has it for this version on %s", runtime.GOARCH)
	case errors.Is(err, update.ErrAltered):
		err = errors.New("the controllers' copy is altered or cut short")
		i.notBefore = time.Now().Add(alteredPause)
	case errors.Is(err, update.ErrNotFetched):
		err = errors.New("no controller that has it answers")
	}
	i.failure.Store(&err)
	return i.Missing()
}

func (i *Image) download(ctx context.Context) error {
	if err := os.MkdirAll(filepath.Dir(i.path), 0o700); err != nil {
		return err
	}
	part := i.path + ".part"
	if err := update.Download(ctx, i.from, i.sum(), i.size, part); err != nil {
		return err
	}
	return disk.Move(part, i.path)
}
