package remotefs

import (
	"bufio"
	"context"
	"errors"
	"io"
	"io/fs"
	"path"
	"sync"

	"github.com/pkg/sftp"
	"golang.org/x/sync/errgroup"

	"warren/node/fault"
)

const (
	// maxEntries and maxListed, in bytes, bound a folder that is shown and a tree
	// that is archived or deleted.
	maxEntries = 200_000
	maxListed  = 64 << 20
	// parallel is how many small requests share a round trip.
	parallel = 32
)

// FS is one SFTP connection. It is safe for concurrent use. A call that waits
// for the device returns when the connection ends.
type FS struct {
	client *sftp.Client
	wire   *wire
	home   Path
	listMu sync.Mutex // wire counts one listing at a time

	mu      sync.Mutex
	uploads map[Path]*upload // by temporary name
}

// New starts SFTP on conn, which it owns from then on.
func New(conn io.ReadWriteCloser) (*FS, error) {
	w := &wire{WriteCloser: conn, in: bufio.NewReaderSize(conn, 64<<10)}
	client, err := sftp.NewClientPipe(w, w, sftp.UseConcurrentWrites(true))
	if err != nil {
		return nil, explain("SFTP", err)
	}
	home, err := client.Getwd()
	if err != nil || !path.IsAbs(home) || len(home) > maxPath {
		home = "/"
	}
	return &FS{client: client, wire: w, home: Path(home), uploads: map[Path]*upload{}}, nil
}

// Home is the OS user's home folder.
func (f *FS) Home() Path { return f.home }

// Wait returns why the connection has ended, once it has.
func (f *FS) Wait() error {
	var known *fault.Error
	if errors.As(f.client.Wait(), &known) {
		return known
	}
	return lost()
}

// Close removes unfinished uploads and ends the connection. Other calls must have returned.
func (f *FS) Close() error {
	var discarding sync.WaitGroup
	for _, u := range f.uploads {
		discarding.Go(func() { f.discard(u) })
	}
	discarding.Wait()
	return f.client.Close()
}

// Entry is one entry of a folder.
type Entry struct {
	Name     Path   `json:"name"`
	Kind     string `json:"kind"` // "folder", "file" or "other"; for a link, its target's
	Link     Path   `json:"link,omitempty"`
	Size     int64  `json:"size"`
	Modified int64  `json:"modified"` // Unix seconds
	Mode     string `json:"mode"`     // "rwxr-xr-x"
}

func entryOf(info fs.FileInfo) Entry {
	e := Entry{Name: Path(info.Name()), Kind: "other", Modified: info.ModTime().Unix(), Mode: info.Mode().Perm().String()[1:]}
	switch {
	case info.IsDir():
		e.Kind = "folder"
	case info.Mode().IsRegular():
		e.Kind, e.Size = "file", max(0, info.Size())
	}
	return e
}

// List returns a folder's entries in no order.
func (f *FS) List(ctx context.Context, dir Path) ([]Entry, error) {
	infos, err := f.readDir(ctx, dir)
	if err != nil {
		return nil, explain(dir, err)
	}
	entries := make([]Entry, len(infos))
	var links errgroup.Group
	links.SetLimit(parallel)
	for i, info := range infos {
		entries[i] = entryOf(info)
		if !isLink(info) || ctx.Err() != nil {
			continue
		}
		links.Go(func() error {
			p := string(dir.child(info.Name()))
			if target, err := checked(f.client.Stat(p)); err == nil {
				entries[i] = entryOf(target)
			}
			if to, err := f.client.ReadLink(p); err == nil {
				entries[i].Link = Path([]byte(to)[:min(len(to), 255)]) // only shown
			}
			return nil
		})
	}
	return entries, errors.Join(links.Wait(), ctx.Err())
}

// readDir lists dir within the bounds. Each name is a valid one and comes once.
func (f *FS) readDir(ctx context.Context, dir Path) ([]fs.FileInfo, error) {
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	f.listMu.Lock()
	defer f.listMu.Unlock()
	f.wire.listing.Store(&listing{stop: func() { stop(tooManyEntries(dir)) }})
	defer f.wire.listing.Store(nil)
	infos, err := f.client.ReadDirContext(ctx, string(dir))
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	seen := make(map[string]bool, len(infos))
	valid := infos[:0]
	for _, info := range infos {
		if name := info.Name(); isName(name) && !seen[name] {
			seen[name] = true
			valid = append(valid, info)
		}
	}
	return valid, err
}

// checked catches a server that answers "OK" where attributes are due, which the
// client passes on as no result and no error.
func checked(info fs.FileInfo, err error) (fs.FileInfo, error) {
	if err == nil && (info == nil || attributes(info) == nil) {
		return nil, errAnswer
	}
	return info, err
}

func attributes(info fs.FileInfo) *sftp.FileStat {
	stat, _ := info.Sys().(*sftp.FileStat)
	return stat
}

func isLink(info fs.FileInfo) bool { return info.Mode()&fs.ModeSymlink != 0 }

func (f *FS) lstat(p Path) (fs.FileInfo, error) { return checked(f.client.Lstat(string(p))) }

func (f *FS) open(p Path, flags int) (*sftp.File, error) {
	file, err := f.client.OpenFile(string(p), flags)
	if err == nil && file == nil { // as in checked
		return nil, errAnswer
	}
	return file, err
}

// vacant fails if something has the name p.
func (f *FS) vacant(p Path) error {
	_, err := f.lstat(p)
	switch {
	case err == nil:
		return fs.ErrExist
	case errors.Is(err, fs.ErrNotExist):
		return nil
	}
	return err
}

// Mkdir makes a folder. With merge, one that exists will do, but not a link to one.
func (f *FS) Mkdir(p Path, merge bool) error {
	err := f.client.Mkdir(string(p))
	if err == nil {
		return nil
	}
	if info, statErr := f.lstat(p); statErr == nil {
		if merge && info.IsDir() {
			return nil
		}
		err = fs.ErrExist
	}
	return explain(p, err)
}

// Rename gives from a name that nothing has yet.
func (f *FS) Rename(from, to Path) error {
	if err := f.vacant(to); err != nil {
		return explain(to, err)
	}
	return explain(from, f.client.Rename(string(from), string(to)))
}
