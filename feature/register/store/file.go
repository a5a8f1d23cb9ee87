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

// copyFile is the copy on disk: a series of FetchResponses, called pages, each after its length.
// New pages are appended. The file is written again after an erasure, and when it is twice as large
// as its rows. Its modification time is when the controllers last confirmed it.
type copyFile struct {
	path string
	position
	confirmed time.Time
	size      int
	exists    bool
	// intact says that the file was read or written to its end without an error. Only then may
	// pages be appended.
	intact bool
}

// openCopyFile reads the file in dir to find its position, and keeps none of its rows.
func openCopyFile(dir string) *copyFile {
	f := &copyFile{path: filepath.Join(dir, "rows")}
	if info, err := os.Stat(f.path); err == nil {
		f.exists = true
		f.size = int(info.Size())
		for p := range f.readPages() {
			f.position = positionOf(p)
		}
		if f.position != (position{}) && info.ModTime().Unix() > 0 {
			f.confirmed = info.ModTime()
		}
	}
	return f
}

func positionOf(p *registerv1.FetchResponse) position {
	return position{p.GetSequence(), p.GetScope(), p.GetRestored(), p.GetDiscarded()}
}

// readPages returns the pages of the file up to the first damage. It sets f.intact if the caller
// reads on to a clean end of the file, and clears it otherwise.
func (f *copyFile) readPages() iter.Seq[*registerv1.FetchResponse] {
	return func(yield func(*registerv1.FetchResponse) bool) {
		f.intact = false
		file, err := os.Open(f.path)
		if err != nil {
			return
		}
		defer file.Close()
		for r := bufio.NewReader(file); ; {
			p := &registerv1.FetchResponse{}
			if err := protodelim.UnmarshalFrom(r, p); err != nil || !yield(p) {
				f.intact = errors.Is(err, io.EOF)
				return
			}
		}
	}
}

// load reads and verifies the file's rows. Of a damaged file it returns the rows before the damage,
// which count as never confirmed. If a restore has lost the author of some rows, all count as lost.
func (f *copyFile) load(log *trust.Log) (snap snapshot) {
	for p := range f.readPages() {
		extended, err := snap.rows.Extend(p.GetBatches(), log)
		if errors.Is(err, trust.ErrUnauthorised) || len(snap.lost) > 0 {
			snap.lost = append(snap.lost, p.GetBatches()...)
			continue
		}
		if err != nil {
			break
		}
		snap.rows = extended
		snap.position = positionOf(p)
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

// save brings the file up to the snapshot, by appending to the file or by writing it again.
func (f *copyFile) save(snap snapshot) (err error) {
	canAppend := f.intact && f.scope == snap.scope && f.restored == snap.restored && f.discarded == snap.discarded && f.sequence <= snap.sequence
	neverFetched := snap.confirmed.IsZero() && snap.sequence == 0
	upToDate := canAppend && f.sequence == snap.sequence && !snap.confirmed.After(f.confirmed)
	hasErasedText := snap.rows.Erased() > f.sequence
	tooLarge := f.size > 2*snap.rows.Size()+pageSize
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

// writePages writes the snapshot's batches after a sequence number to w, and adds their size to
// f.size.
func (f *copyFile) writePages(w io.Writer, snap snapshot, after uint64) error {
	for more := true; more; {
		p := page(snap.rows, policy.Owners{All: true}, after)
		p.Scope = snap.scope
		p.Restored = snap.restored
		p.Discarded = snap.discarded
		more = p.GetMore()
		if !more {
			p.Sequence = snap.sequence
		}
		n, err := protodelim.MarshalTo(w, p)
		f.size += n
		after = p.GetSequence()
		if err != nil {
			return err
		}
	}
	return nil
}

// remove deletes the file's folder, with everything else that is in it.
func (f *copyFile) remove() error {
	if !f.exists {
		return nil
	}
	if err := os.RemoveAll(filepath.Dir(f.path)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("its file cannot be deleted: %w", err)
	}
	*f = copyFile{path: f.path}
	return nil
}
