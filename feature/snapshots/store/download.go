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

	firstText, lastText, ok := strings.Cut(strings.TrimPrefix(header, "bytes="), "-")
	first, firstErr := strconv.ParseUint(firstText, 10, 40)
	if lastText == "" {
		return int64(first), 0, ok && firstErr == nil
	}
	last, lastErr := strconv.ParseUint(lastText, 10, 40)
	return int64(first), int64(last-first) + 1, firstErr == nil && lastErr == nil && last >= first
}

// serveDownload sends a file of the repository, or the requested range of it. It records failed
// reads, and gives a file up after maxReadAttempts.
func (s *session) serveDownload(w http.ResponseWriter, r *http.Request, obj object) error {
	ctx := r.Context()
	offset, length, ok := parseRange(r.Header.Get("Range"))
	if !ok {
		w.WriteHeader(http.StatusRequestedRangeNotSatisfiable)
		return nil
	}

	s.stores.mu.Lock()
	earlierErrors := s.failedReads[obj]
	s.stores.mu.Unlock()
	if len(earlierErrors) >= maxReadAttempts {
		return s.giveUpOnFile(ctx, w, earlierErrors[0])
	}

	content, size, err := s.store.backend.Get(ctx, s.path(obj.path()), offset, length)
	if err != nil {
		// A failed read of this one file gets status 500, so that restic tries again. The caller
		// answers any other error.
		if errors.Is(err, fs.ErrNotExist) || !s.recordFailedRead(ctx, obj, err) {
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
	source := &errorRecordingReader{Reader: content}
	_, _ = io.Copy(w, source) // restic detects a truncated response, and retries
	if source.err != nil {
		s.recordFailedRead(ctx, obj, source.err)
		return nil
	}

	// The download has succeeded, so the earlier failures no longer count.
	s.failures.Store(0)
	s.stores.mu.Lock()
	defer s.stores.mu.Unlock()
	delete(s.failedReads, obj)
	return nil
}

// recordFailedRead records that one file could not be read, and reports whether it did so. It
// records nothing if the file is not to blame: if the whole store is unreachable, or the request
// was cancelled.
func (s *session) recordFailedRead(ctx context.Context, obj object, cause error) (recorded bool) {
	if _, err := s.store.backend.Size(ctx, markerFile); err != nil || ctx.Err() != nil {
		return false
	}

	s.stores.mu.Lock()
	defer s.stores.mu.Unlock()
	if s.failedReads == nil {
		s.failedReads = map[object][]error{}
	}
	s.failedReads[obj] = append(s.failedReads[obj], cause)
	return true
}

// giveUpOnFile answers a request for an unreadable file so that restic stops retrying, which it
// would otherwise do for a quarter of an hour. A restore continues with the other files, unless so
// many have failed that trying each would take days, as in an archived bucket. Any other session
// gets an error.
func (s *session) giveUpOnFile(ctx context.Context, w http.ResponseWriter, cause error) error {
	const maxUnreadableFiles = 100
	s.stores.mu.Lock()
	unreadableFiles := len(s.failedReads)
	s.stores.mu.Unlock()
	if s.rights != readRights || unreadableFiles > maxUnreadableFiles {
		return s.store.errUnusable(cause)
	}

	s.markUnreadable(ctx, cause)
	w.WriteHeader(http.StatusForbidden)
	return nil
}

// errorRecordingReader remembers the error of its last read. After io.Copy, this distinguishes a
// failure of the disk or bucket from a failure of the connection to restic.
type errorRecordingReader struct {
	io.Reader
	err error
}

func (r *errorRecordingReader) Read(p []byte) (int, error) {
	n, err := r.Reader.Read(p)
	if !errors.Is(err, io.EOF) {
		r.err = err
	}
	return n, err
}
