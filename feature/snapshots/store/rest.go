package store

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"warren/feature/snapshots/restic"
	"warren/feature/snapshots/shelf"
	"warren/internal/disk"
	"warren/node/fault"
)

const (
	// maxFile is above restic's largest pack and index.
	maxFile = 256 << 20
	// uploadTime bounds one upload, which for a pack of 16 MiB makes 75 kbit/s the slowest link.
	uploadTime = 30 * time.Minute
	// maxFailures is how often a disk or bucket may fail before restic is told to give up.
	maxFailures = 8
)

// object is what a path of restic's REST protocol names. name is empty for the list of a kind.
type object struct{ kind, name string }

func parseObject(path string) (o object, ok bool) {
	if path == "config" {
		return object{name: path}, true
	}
	o.kind, o.name, ok = strings.Cut(path, "/")
	return o, ok && slices.Contains([]string{"data", "index", "keys", "locks", "snapshots"}, o.kind) && (o.name == "" || isHash(o.name))
}

func isHash(s string) bool { return len(s) == 64 && strings.Trim(s, "0123456789abcdef") == "" }

// path is restic's own layout.
func (o object) path() string {
	if o.kind == "data" && o.name != "" {
		return "data/" + o.name[:2] + "/" + o.name
	}
	return strings.Trim(o.kind+"/"+o.name, "/")
}

// ServeHTTP speaks version 2 of restic's REST protocol, within the session's rights.
func (s *session) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	o, ok := parseObject(strings.TrimPrefix(r.URL.Path, "/"))
	var err error
	switch {
	case r.URL.Path == "/" && s.rights == maintaining: // restic init asks for folders, which come as they are needed
	case !ok:
		w.WriteHeader(http.StatusNotFound)
	case o.name == "" && r.Method == http.MethodGet:
		err = s.list(r.Context(), w, o)
	case o.kind == "locks" && r.Method != http.MethodGet && r.Method != http.MethodHead: // see the package's comment
		_, _ = io.CopyN(io.Discard, r.Body, blockSize)
	case o.name == "":
		w.WriteHeader(http.StatusMethodNotAllowed)
	case r.Method == http.MethodHead:
		var size int64
		if size, err = s.store.shelf.Size(r.Context(), s.file(o.path())); err == nil {
			w.Header().Set("Content-Length", strconv.FormatInt(size, 10))
		}
	case r.Method == http.MethodGet:
		err = s.get(w, r, o)
	case r.Method == http.MethodPost && s.mayWrite(o):
		err = s.put(w, r, o)
	case r.Method == http.MethodDelete && s.rights == maintaining:
		err = s.store.shelf.Delete(r.Context(), s.file(o.path()))
	default:
		http.Error(w, "a machine can only append to its repository", http.StatusForbidden)
	}
	if err != nil {
		s.fail(w, err)
	}
}

func (s *session) mayWrite(o object) bool {
	return s.rights == maintaining || s.rights == appending && o.kind != "" && o.kind != "keys"
}

func (s *session) fail(w http.ResponseWriter, err error) {
	var refusal *fault.Error
	switch {
	case errors.As(err, &refusal):
		restic.Refuse(w, err)
	case errors.Is(err, fs.ErrNotExist):
		w.WriteHeader(http.StatusNotFound)
	case errors.Is(err, shelf.ErrHash), errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF), errors.Is(err, context.Canceled):
		http.Error(w, err.Error(), http.StatusBadRequest)
	case disk.Full(err):
		restic.Refuse(w, s.store.full())
	case disk.Unwritable(err) || s.failures.Add(1) >= maxFailures:
		restic.Refuse(w, s.store.unusable(err))
	default:
		w.WriteHeader(http.StatusInternalServerError)
	}
}

func (st *store) full() error {
	return fault.New(fault.Conflict, "store %q is full", st.GetName()).Try("make room in %s, or keep fewer backups", st.Location())
}

func (s *session) list(ctx context.Context, w http.ResponseWriter, o object) (err error) {
	var files []shelf.File
	if o.kind != "locks" {
		if files, err = s.store.shelf.Files(ctx, s.file(o.kind)); err != nil {
			return err
		}
	}
	w.Header().Set("Content-Type", "application/vnd.x.restic.rest.v2")
	_ = json.NewEncoder(w).Encode(append([]shelf.File{}, slices.DeleteFunc(files, func(f shelf.File) bool { return !isHash(f.Name) })...)) // restic asks again
	return nil
}

// parseRange reads the two forms that restic sends. A length of 0 is the rest.
func parseRange(header string) (offset, length int64, ok bool) {
	if header == "" {
		return 0, 0, true
	}
	from, to, ok := strings.Cut(strings.TrimPrefix(header, "bytes="), "-")
	first, err := strconv.ParseUint(from, 10, 40)
	if to == "" {
		return int64(first), 0, ok && err == nil //nolint:gosec // 40 bits
	}
	last, err2 := strconv.ParseUint(to, 10, 40)
	return int64(first), int64(last-first) + 1, err == nil && err2 == nil && last >= first //nolint:gosec // 40 bits
}

func (s *session) get(w http.ResponseWriter, r *http.Request, o object) error {
	offset, length, ok := parseRange(r.Header.Get("Range"))
	if !ok {
		w.WriteHeader(http.StatusRequestedRangeNotSatisfiable)
		return nil
	}
	content, size, err := s.store.shelf.Get(r.Context(), s.file(o.path()), offset, length)
	if err != nil {
		return err
	}
	defer content.Close()
	w.Header().Set("Content-Type", "application/octet-stream")
	w.Header().Set("Content-Length", strconv.FormatInt(size, 10))
	if offset > 0 || length > 0 {
		w.WriteHeader(http.StatusPartialContent)
	}
	_, _ = io.Copy(w, content) // restic notices an answer that is short
	return nil
}

func (s *session) put(w http.ResponseWriter, r *http.Request, o object) error {
	ctx := r.Context()
	name := s.file(o.path())
	size := r.ContentLength
	if size < 0 || size > maxFile {
		return fault.New(fault.Invalid, "a file of a repository needs a length of at most %d MiB", maxFile>>20)
	}
	if o.kind == "" { // the only file that is not named by its hash
		config, err := io.ReadAll(r.Body)
		if err != nil {
			return err
		}
		return s.store.shelf.Put(ctx, name, bytes.NewReader(config), size, shelf.Sum(config))
	}
	for _, limit := range []slots{s.ownUploads, s.uploads} {
		if s.rights == appending {
			if err := limit.take(ctx); err != nil {
				return err
			}
			defer limit.give()
		}
	}
	_ = http.NewResponseController(w).SetReadDeadline(time.Now().Add(uploadTime)) // a test's recorder has none
	if ctx.Err() != nil {                                                         // the session has ended, and its earlier deadline was just replaced
		return ctx.Err()
	}
	if _, err := s.store.shelf.Size(ctx, name); !errors.Is(err, fs.ErrNotExist) {
		if err == nil { // restic repeats an upload whose answer was lost
			_, err = io.Copy(io.Discard, r.Body)
		}
		return err
	}
	if err := s.reserve(size); err != nil {
		return err
	}
	if err := s.store.shelf.Put(ctx, name, r.Body, size, o.name); err != nil {
		s.stored.Add(-max(size, blockSize))
		return fmt.Errorf("write %s: %w", o.kind, err)
	}
	if o.kind == "snapshots" {
		s.created.Store(o.name, true)
	}
	return nil
}

// reserve counts an upload against the quota. Without one, a repository may grow for as long as it
// is smaller than the room that is left, so that no single machine fills the store.
func (s *session) reserve(size int64) error {
	if s.rights != appending {
		return nil
	}
	size = max(size, blockSize)
	used := s.stored.Add(size)
	free := s.store.shelf.Free() - size
	quota := s.store.GetQuota()
	var err error
	hint := "warren snapshots stores set " + s.store.GetName() + " --quota SIZE, or keep fewer backups"
	switch {
	case free < 0:
		err = s.store.full()
	case quota > 0 && used > quota:
		err = fault.New(fault.Conflict, "the machine has used up its quota in store %q", s.store.GetName()).Try("%s", hint)
	case quota == 0 && used > free:
		err = fault.New(fault.Conflict, "store %q is too full: the machine would have more there than is left free", s.store.GetName()).Try("%s", hint)
	}
	if err != nil {
		s.stored.Add(-size)
	}
	return err
}
