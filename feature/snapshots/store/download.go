package store

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"net/http"
	"strconv"
	"strings"
)

// parseRange reads the two forms of a Range header that restic sends, "bytes=FIRST-LAST" and
// "bytes=FIRST-". A length of 0 means the rest of the file.
func parseRange(header string) (offset, length int64, ok bool) {
	if header == "" {
		return 0, 0, true
	}
	from, to, ok := strings.Cut(strings.TrimPrefix(header, "bytes="), "-")
	first, firstErr := strconv.ParseUint(from, 10, 40)
	if to == "" {
		return int64(first), 0, ok && firstErr == nil
	}
	last, lastErr := strconv.ParseUint(to, 10, 40)
	return int64(first), int64(last-first) + 1, firstErr == nil && lastErr == nil && last >= first
}

func (s *session) get(w http.ResponseWriter, r *http.Request, o object) error {
	ctx := r.Context()
	offset, length, ok := parseRange(r.Header.Get("Range"))
	if !ok {
		w.WriteHeader(http.StatusRequestedRangeNotSatisfiable)
		return nil
	}

	s.stores.mu.Lock()
	earlier := s.failedReads[o]
	s.stores.mu.Unlock()
	if len(earlier) >= maxReadAttempts {
		return s.giveUpOnFile(ctx, w, earlier[0])
	}

	content, size, err := s.store.backend.Get(ctx, s.path(o.path()), offset, length)
	if err != nil {
		if errors.Is(err, fs.ErrNotExist) || !s.blameFile(ctx, o, err) {
			return err
		}
		w.WriteHeader(http.StatusInternalServerError)
		return nil
	}
	defer content.Close()

	w.Header().Set("Content-Type", "application/octet-stream")
	w.Header().Set("Content-Length", strconv.FormatInt(size, 10))
	if offset > 0 || length > 0 {
		w.WriteHeader(http.StatusPartialContent)
	}
	source := &watchedReader{Reader: content}
	_, _ = io.Copy(w, source) // restic notices an answer that is short, and asks again
	if source.err != nil {
		s.blameFile(ctx, o, source.err)
		return nil
	}

	s.failures.Store(0)
	s.stores.mu.Lock()
	defer s.stores.mu.Unlock()
	delete(s.failedReads, o)
	return nil
}

// blameFile counts an error against one file, unless the store as a whole does not answer.
func (s *session) blameFile(ctx context.Context, o object, cause error) (blamed bool) {
	if _, err := s.store.backend.Size(ctx, markerFile); err != nil || ctx.Err() != nil {
		return false
	}

	s.stores.mu.Lock()
	defer s.stores.mu.Unlock()
	if s.failedReads == nil {
		s.failedReads = map[object][]error{}
	}
	s.failedReads[o] = append(s.failedReads[o], cause)
	return true
}

// giveUpOnFile keeps restic from trying for a quarter of an hour. A restore goes on with the other files,
// unless so many have failed that trying each would take days, as in a bucket that was archived.
func (s *session) giveUpOnFile(ctx context.Context, w http.ResponseWriter, cause error) error {
	const maxUnreadableFiles = 100
	s.stores.mu.Lock()
	unreadable := len(s.failedReads)
	s.stores.mu.Unlock()
	if s.rights != reading || unreadable > maxUnreadableFiles {
		return s.store.errUnusable(cause)
	}

	s.noteUnreadable(ctx, cause)
	w.WriteHeader(http.StatusForbidden)
	return nil
}

// watchedReader tells the errors of a disk or bucket from those of the connection to restic.
type watchedReader struct {
	io.Reader
	err error
}

func (r *watchedReader) Read(p []byte) (int, error) {
	n, err := r.Reader.Read(p)
	if !errors.Is(err, io.EOF) {
		r.err = err
	}
	return n, err
}
