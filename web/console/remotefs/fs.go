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
	"warren/session/files/sftpserver"
)

const (
	// maxEntries and maxListedBytes limit the listing of a folder that is shown, and of a tree that
	// is archived or deleted.
	maxEntries     = 200_000
	maxListedBytes = 64 << 20
	// parallelRequests is how many small requests share a round trip.
	parallelRequests = 32
)

// FS is a device's file system, reached over one SFTP connection. It is safe for concurrent use. A
// call that waits for the device returns when the connection ends.
type FS struct {
	client *sftp.Client
	conn   *sftpConn
	home   Path
	listMu sync.Mutex // conn can measure only one listing at a time

	mu      sync.Mutex
	uploads map[Path]*upload // by temporary name
}

// New starts SFTP on conn, which it owns from then on.
func New(conn io.ReadWriteCloser) (*FS, error) {
	w := &sftpConn{WriteCloser: conn, in: bufio.NewReaderSize(conn, 64<<10)}
	client, err := sftp.NewClientPipe(w, w, sftp.UseConcurrentWrites(true))
	if err != nil {
		return nil, toFault("SFTP", err)
	}

	_, canReplace := client.HasExtension(sftpserver.ReplaceExtension)
	w.canReplace.Store(canReplace)

	home, err := client.Getwd()
	if err != nil || !path.IsAbs(home) || len(home) > maxPath {
		home = "/"
	}
	return &FS{client: client, conn: w, home: Path(home), uploads: map[Path]*upload{}}, nil
}

// Home returns the OS user's home folder.
func (f *FS) Home() Path { return f.home }

// Wait blocks until the connection has ended, and returns the reason.
func (f *FS) Wait() error {
	var known *fault.Error
	if errors.As(f.client.Wait(), &known) {
		return known
	}
	return connectionLostError()
}

// Close removes unfinished uploads and ends the connection. Other calls must have returned.
func (f *FS) Close() error {
	var discarding sync.WaitGroup
	for _, u := range f.uploads {
		discarding.Go(func() { f.discardUpload(u) })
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
		e.Kind = "file"
		e.Size = max(0, info.Size())
	}
	return e
}

// List returns a folder's entries in no order.
func (f *FS) List(ctx context.Context, dir Path) ([]Entry, error) {
	infos, err := f.readDir(ctx, dir)
	if err != nil {
		return nil, toFault(dir, err)
	}

	entries := make([]Entry, len(infos))
	var links errgroup.Group
	links.SetLimit(parallelRequests)
	for i, info := range infos {
		entries[i] = entryOf(info)
		if !isLink(info) || ctx.Err() != nil {
			continue
		}

		// Describe a link by its target, if that can be reached.
		links.Go(func() error {
			p := string(dir.child(info.Name()))
			if target, err := requireAttributes(f.client.Stat(p)); err == nil {
				entries[i] = entryOf(target)
			}
			if to, err := f.client.ReadLink(p); err == nil {
				entries[i].Link = Path([]byte(to)[:min(len(to), 255)]) // for display only, so it may be cut
			}
			return nil
		})
	}
	return entries, errors.Join(links.Wait(), ctx.Err())
}

// readDir lists dir within the size limits. It drops invalid and duplicate names.
func (f *FS) readDir(ctx context.Context, dir Path) ([]fs.FileInfo, error) {
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)

	f.listMu.Lock()
	defer f.listMu.Unlock()

	// The connection counts the entries as they arrive, and calls stop at the limit.
	f.conn.listing.Store(&listing{stop: func() { stop(tooManyEntriesError(dir)) }})
	defer f.conn.listing.Store(nil)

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

// requireAttributes checks the result of a stat call. If a server responds with "OK" instead of
// attributes, the SFTP client returns neither a result nor an error.
func requireAttributes(info fs.FileInfo, err error) (fs.FileInfo, error) {
	if err == nil && (info == nil || attributesOf(info) == nil) {
		return nil, errInvalidResponse
	}
	return info, err
}

func attributesOf(info fs.FileInfo) *sftp.FileStat {
	stat, _ := info.Sys().(*sftp.FileStat)
	return stat
}

func isLink(info fs.FileInfo) bool { return info.Mode()&fs.ModeSymlink != 0 }

func (f *FS) lstat(p Path) (fs.FileInfo, error) { return requireAttributes(f.client.Lstat(string(p))) }

func (f *FS) open(p Path, flags int) (*sftp.File, error) {
	file, err := f.client.OpenFile(string(p), flags)
	if err == nil && file == nil { // see requireAttributes
		return nil, errInvalidResponse
	}
	return file, err
}

// checkAbsent returns fs.ErrExist if p exists.
func (f *FS) checkAbsent(p Path) error {
	_, err := f.lstat(p)
	switch {
	case err == nil:
		return fs.ErrExist
	case errors.Is(err, fs.ErrNotExist):
		return nil
	}
	return err
}

// Mkdir creates a folder. If merge is set, it accepts an existing folder, but not a link to one.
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
	return toFault(p, err)
}

// Rename renames from to to. It fails if to exists.
func (f *FS) Rename(from, to Path) error {
	if err := f.checkAbsent(to); err != nil {
		return toFault(to, err)
	}
	return toFault(from, f.client.Rename(string(from), string(to)))
}
