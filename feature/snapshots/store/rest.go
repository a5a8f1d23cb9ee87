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

	"warren/feature/snapshots/backend"
	"warren/feature/snapshots/restic"
	"warren/internal/disk"
	"warren/node/fault"
)

const (
	// maxFileBytes is above the size of restic's largest pack and index.
	maxFileBytes = 256 << 20
	// uploadTimeout bounds one upload. With packs of 16 MiB, a link needs at least 75 kbit/s.
	uploadTimeout = 30 * time.Minute
	// maxFailures is how many times in a row a disk or bucket may fail before restic is told to
	// give up.
	maxFailures = 8
	// maxBusyDuration is how long restic may keep retrying while a bucket answers that it is busy.
	maxBusyDuration = 3 * time.Minute
	// maxReadAttempts is how many times a file is tried before it counts as unreadable.
	maxReadAttempts = 3
)

// object is the target of a request in restic's REST protocol. kind is a folder such as "data", and
// is empty for the file "config". name is a file's hash, and is empty for the listing of a kind.
type object struct{ kind, name string }

// parseObject parses a request's path without its first slash. It accepts only restic's own files.
func parseObject(path string) (obj object, ok bool) {
	if path == "config" {
		return object{name: path}, true
	}
	kind, name, hasSlash := strings.Cut(path, "/")
	knownKind := slices.Contains([]string{"data", "index", "keys", "locks", "snapshots"}, kind)
	validName := name == "" || isHash(name)
	return object{kind: kind, name: name}, hasSlash && knownKind && validName
}

// isHash reports whether s is a SHA-256 in lower-case hexadecimal.
func isHash(s string) bool { return len(s) == 64 && strings.Trim(s, "0123456789abcdef") == "" }

// path returns the object's path in restic's own layout of a repository.
func (o object) path() string {
	if o.kind == "data" && o.name != "" {
		return "data/" + o.name[:2] + "/" + o.name
	}
	return strings.Trim(o.kind+"/"+o.name, "/")
}

// ServeHTTP speaks version 2 of restic's REST protocol, within the session's rights.
func (s *session) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	obj, ok := parseObject(strings.TrimPrefix(r.URL.Path, "/"))
	var err error
	switch {
	case r.URL.Path == "/" && s.rights == maintainRights:
		// restic init asks for the folders to be created. The backend creates them as it needs them.
	case !ok:
		w.WriteHeader(http.StatusNotFound)
	case obj.name == "" && r.Method == http.MethodGet:
		err = s.serveList(r.Context(), w, obj)
	case obj.kind == "locks" && r.Method != http.MethodGet && r.Method != http.MethodHead:
		// A lock is accepted and discarded. The package documentation says why.
		_, _ = io.CopyN(io.Discard, r.Body, blockSize)
	case obj.name == "":
		w.WriteHeader(http.StatusMethodNotAllowed)
	case r.Method == http.MethodHead:
		err = s.serveHead(r.Context(), w, obj)
	case r.Method == http.MethodGet:
		err = s.serveDownload(w, r, obj)
	case r.Method == http.MethodPost && s.mayWrite(obj):
		err = s.serveUpload(w, r, obj)
	case r.Method == http.MethodDelete && s.rights == maintainRights:
		err = s.store.backend.Delete(r.Context(), s.path(obj.path()))
	default:
		http.Error(w, "a machine can only append to its repository", http.StatusForbidden)
	}

	if err != nil {
		s.writeError(w, err)
		// Record the failure here, because the restore's target may exit without reporting it.
		if s.rights == readRights && (errors.Is(err, fs.ErrNotExist) || restic.Refusal(w.Header()) != nil) {
			s.markUnreadable(r.Context(), err)
		}
	}
}

// mayWrite reports whether the session may create an object. A machine may create neither the config
// nor a key.
func (s *session) mayWrite(obj object) bool {
	if s.rights == maintainRights {
		return true
	}
	return s.rights == appendRights && obj.kind != "" && obj.kind != "keys"
}

// writeError answers a request that has failed. It sends either a refusal (restic.Refuse), which
// ends restic's run with a message for people, or a plain HTTP status, which restic handles itself,
// usually by retrying.
func (s *session) writeError(w http.ResponseWriter, err error) {
	var refusal *fault.Error
	switch {
	case errors.As(err, &refusal):
		restic.Refuse(w, err)
	case errors.Is(err, fs.ErrNotExist):
		w.WriteHeader(http.StatusNotFound)
	case errors.Is(err, backend.ErrHash), errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF), errors.Is(err, context.Canceled):
		http.Error(w, err.Error(), http.StatusBadRequest)
	case disk.Full(err):
		restic.Refuse(w, s.store.errFull())
	case disk.Unwritable(err):
		restic.Refuse(w, s.store.errUnusable(err))
	// Any other failure may be temporary. restic retries until there have been too many in a row,
	// or for longer while a bucket says that it is busy.
	default:
		failures := s.failures.Add(1)
		if failures == 1 {
			s.failingSince.Store(time.Now().UnixNano())
		}
		mayRecover := backend.IsBusy(err) && time.Since(time.Unix(0, s.failingSince.Load())) < maxBusyDuration
		if failures >= maxFailures && !mayRecover {
			restic.Refuse(w, s.store.errUnusable(err))
		} else {
			w.WriteHeader(http.StatusInternalServerError)
		}
	}
}

func (st *store) errFull() error {
	return fault.New(fault.Conflict, "store %q is full", st.GetName()).Try("make room in %s, or keep fewer backups", st.Location()).Says(fault.StoreFull, st.GetName())
}

// serveList answers with the files of one kind. The list of locks is always empty.
func (s *session) serveList(ctx context.Context, w http.ResponseWriter, obj object) (err error) {
	var files []backend.File
	if obj.kind != "locks" {
		if files, err = s.store.backend.Files(ctx, s.path(obj.kind)); err != nil {
			return err
		}
	}

	w.Header().Set("Content-Type", "application/vnd.x.restic.rest.v2")
	listed := []backend.File{} // an empty list must not be encoded as null
	for _, file := range files {
		if isHash(file.Name) {
			listed = append(listed, file)
		}
	}
	_ = json.NewEncoder(w).Encode(listed) // after a failure, restic asks again
	return nil
}

func (s *session) serveHead(ctx context.Context, w http.ResponseWriter, obj object) error {
	size, err := s.store.backend.Size(ctx, s.path(obj.path()))
	if err != nil {
		return err
	}
	w.Header().Set("Content-Length", strconv.FormatInt(size, 10))
	return nil
}

// serveUpload stores an uploaded file, whose name must be the hash of its content. An existing file
// is never replaced, except for the config, which only the store's own restic may write.
func (s *session) serveUpload(w http.ResponseWriter, r *http.Request, obj object) error {
	ctx := r.Context()
	name := s.path(obj.path())
	size := r.ContentLength
	if size < 0 || size > maxFileBytes {
		return fault.New(fault.Invalid, "a file of a repository needs a length of at most %d MiB", maxFileBytes>>20)
	}

	if obj.kind == "" { // the config is the only file that is not named by its hash
		config, err := io.ReadAll(r.Body)
		if err != nil {
			return err
		}
		return s.store.backend.Put(ctx, name, bytes.NewReader(config), size, backend.Sum(config))
	}

	if s.rights == appendRights {
		// Take the session's own slot first, so that one machine cannot take all slots of the
		// store.
		for _, limit := range []semaphore{s.uploadSlots, s.stores.uploadSlots} {
			if err := limit.acquire(ctx); err != nil {
				return err
			}
			defer limit.release()
		}
	}

	_ = http.NewResponseController(w).SetReadDeadline(time.Now().Add(uploadTimeout)) // a test's recorder has no deadlines
	// If the session has just ended, the line above has overwritten the deadline that was meant to
	// abort this request. So check for that now.
	if ctx.Err() != nil {
		return ctx.Err()
	}

	if _, err := s.store.backend.Size(ctx, name); !errors.Is(err, fs.ErrNotExist) {
		if err == nil { // The file exists, because restic repeats an upload whose response was lost.
			_, err = io.Copy(io.Discard, r.Body)
		}
		return err
	}

	if err := s.reserveQuota(size); err != nil {
		return err
	}
	if err := s.store.backend.Put(ctx, name, r.Body, size, obj.name); err != nil {
		s.storedBytes.Add(-max(size, blockSize))
		return fmt.Errorf("write %s: %w", obj.kind, err)
	}

	s.failures.Store(0)
	if obj.kind == "snapshots" {
		s.createdSnapshots.Store(obj.name, true)
	}
	return nil
}

// reserveQuota counts an upload against the repository's quota, or refuses the upload. Without a
// quota, a repository may grow for as long as it is smaller than the free space, so that no single
// machine fills the store.
func (s *session) reserveQuota(size int64) error {
	if s.rights != appendRights {
		return nil
	}

	size = max(size, blockSize)
	used := s.storedBytes.Add(size)
	free := s.store.backend.Free() - size
	quota := s.store.GetQuota()

	var err error
	hint := "warren snapshots stores set " + s.store.GetName() + " --quota SIZE, or keep fewer backups"
	switch {
	case free < 0:
		err = s.store.errFull()
	case quota > 0 && used > quota:
		err = fault.New(fault.Conflict, "the machine has used up its quota in store %q", s.store.GetName()).Try("%s", hint).Says(fault.StoreFull, s.store.GetName())
	case quota == 0 && used > free:
		err = fault.New(fault.Conflict, "store %q is too full: the machine would have more there than is left free", s.store.GetName()).Try("%s", hint).
			Says(fault.StoreFull, s.store.GetName())
	}

	if err != nil {
		s.storedBytes.Add(-size)
	}
	return err
}
