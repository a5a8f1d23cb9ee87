package store

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"os"
	"path/filepath"
	"slices"
	"time"

	"google.golang.org/protobuf/encoding/protodelim"

	registerv1 "warren/api/warren/register/v1"
	"warren/consensus/policy"
	"warren/consensus/rows"
	"warren/consensus/trust"
	"warren/internal/disk"
)

// copyFile stores the local copy on disk, as a series of length-prefixed FetchResponses that are
// called pages. New pages are appended. The file is rewritten after rows have been erased, and when
// it has grown to twice the size of its rows.
type copyFile struct {
	path string
	position
	// confirmed is when the controllers last confirmed the rows. It is stored as the file's
	// modification time.
	confirmed time.Time
	size      int
	exists    bool
	// intact is true if the file was read or written to its end without an error. Only then may
	// pages be appended.
	intact bool
}

// openCopyFile scans the file in dir to find its position. It keeps no rows in memory.
func openCopyFile(dir string) *copyFile {
	f := &copyFile{path: filepath.Join(dir, "rows")}
	if info, err := os.Stat(f.path); err == nil {
		f.exists = true
		f.size = int(info.Size())
		for page := range f.readPages() {
			f.position = positionOf(page)
		}
		if f.position != (position{}) && info.ModTime().Unix() > 0 {
			f.confirmed = info.ModTime()
		}
	}
	return f
}

func positionOf(page *registerv1.FetchResponse) position {
	return position{page.GetSequence(), page.GetScope(), page.GetRestored(), page.GetDiscarded()}
}

// readPages yields the pages of the file up to the first damaged one. Afterwards f.intact is true
// only if the caller has read all pages and none was damaged.
func (f *copyFile) readPages() iter.Seq[*registerv1.FetchResponse] {
	return func(yield func(*registerv1.FetchResponse) bool) {
		f.intact = false
		file, err := os.Open(f.path)
		if err != nil {
			return
		}
		defer file.Close()

		for r := bufio.NewReader(file); ; {
			page := &registerv1.FetchResponse{}
			if err := protodelim.UnmarshalFrom(r, page); err != nil || !yield(page) {
				f.intact = errors.Is(err, io.EOF)
				return
			}
		}
	}
}

// loadSnapshot reads and verifies the file's rows. If the file is damaged, it returns the rows
// before the damage, and they count as never confirmed. If the trust log has lost the author of
// some rows in a restore, it returns all batches in snap.lost.
func (f *copyFile) loadSnapshot(log *trust.Log) (snap snapshot) {
	for page := range f.readPages() {
		extended, err := snap.rows.Extend(page.GetBatches(), log)
		if errors.Is(err, trust.ErrUnauthorised) || len(snap.lost) > 0 {
			snap.lost = append(snap.lost, page.GetBatches()...)
			continue
		}
		if err != nil {
			break
		}
		snap.rows = extended
		snap.position = positionOf(page)
	}

	if len(snap.lost) > 0 {
		snap.lost = append(slices.Collect(snap.rows.After(0, nil)), snap.lost...)
		snap.rows = rows.Set{}
		snap.position = position{}
		f.intact = false
	}

	f.position = snap.position
	if f.intact {
		snap.confirmed = f.confirmed
	}
	return snap
}

// save writes the snapshot to the file. It appends the new batches where it can, and otherwise
// rewrites the file.
func (f *copyFile) save(snap snapshot) (err error) {
	canAppend := f.intact && f.scope == snap.scope && f.restoredAt == snap.restoredAt && f.discardedAt == snap.discardedAt && f.sequence <= snap.sequence
	neverFetched := snap.confirmed.IsZero() && snap.sequence == 0
	upToDate := canAppend && f.sequence == snap.sequence && !snap.confirmed.After(f.confirmed)
	// Erased returns the sequence number of the last erasure. If that is newer than the file, the
	// file still holds the erased text.
	hasErasedText := snap.rows.Erased() > f.sequence
	tooLarge := f.size > 2*snap.rows.Size()+pageBytes

	switch {
	case neverFetched, upToDate:
		return nil
	case !canAppend, hasErasedText, tooLarge:
		f.size = 0
		err = os.MkdirAll(filepath.Dir(f.path), 0o700)
		if err == nil {
			err = disk.ReplaceFunc(f.path, 0o600, disk.SyncFile, func(file *os.File) error { return f.writePages(file, snap, 0) })
		}
	case f.sequence < snap.sequence:
		var newPages bytes.Buffer
		if err = f.writePages(&newPages, snap, f.sequence); err == nil {
			err = disk.Append(f.path, newPages.Bytes())
		}
	}
	// Store the time of the confirmation as the file's modification time.
	if err == nil {
		err = os.Chtimes(f.path, time.Time{}, time.Unix(max(0, snap.confirmed.Unix()), 0))
	}

	f.exists = true
	f.intact = err == nil
	if err != nil {
		return fmt.Errorf("its file cannot be written: %w", err)
	}
	f.position = snap.position
	f.confirmed = snap.confirmed
	return nil
}

// writePages writes to w the snapshot's batches that follow the sequence number after. It adds
// their size to f.size.
func (f *copyFile) writePages(w io.Writer, snap snapshot, after uint64) error {
	for more := true; more; {
		page := buildPage(snap.rows, policy.Owners{All: true}, after)
		page.Scope = snap.scope
		page.Restored = snap.restoredAt
		page.Discarded = snap.discardedAt
		more = page.GetMore()
		if !more {
			page.Sequence = snap.sequence
		}

		n, err := protodelim.MarshalTo(w, page)
		f.size += n
		after = page.GetSequence()
		if err != nil {
			return err
		}
	}
	return nil
}

// removeFolder deletes the file's whole folder, including the other files in it.
func (f *copyFile) removeFolder() error {
	if !f.exists {
		return nil
	}
	if err := os.RemoveAll(filepath.Dir(f.path)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("its file cannot be deleted: %w", err)
	}
	*f = copyFile{path: f.path}
	return nil
}
