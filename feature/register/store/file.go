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
	"time"

	"google.golang.org/protobuf/encoding/protodelim"

	registerv1 "warren/api/warren/register/v1"
	"warren/consensus/policy"
	"warren/consensus/trust"
	"warren/internal/disk"
)

// copyFile is the copy on disk: FetchResponses, each after its length. New ones are appended.
// The file is written anew after an erasure, and when it is twice as large as its rows. Its
// modification time is when the controllers last confirmed it.
type copyFile struct {
	path string
	position
	confirmed time.Time
	size      int
	// exists is false where there is no file, and whole where nothing may be appended to it.
	exists, whole bool
}

// openCopyFile finds out how far the file goes, and keeps none of its rows.
func openCopyFile(dir string) *copyFile {
	f := &copyFile{path: filepath.Join(dir, "rows")}
	if info, err := os.Stat(f.path); err == nil {
		f.exists, f.size = true, int(info.Size())
		for p := range f.pages() {
			f.position = positionOf(p)
		}
		if f.position != (position{}) && info.ModTime().Unix() > 0 {
			f.confirmed = info.ModTime()
		}
	}
	return f
}

func positionOf(p *registerv1.FetchResponse) position {
	return position{p.GetSequence(), p.GetScope(), p.GetRestored()}
}

// pages reads the file as far as it is undamaged.
func (f *copyFile) pages() iter.Seq[*registerv1.FetchResponse] {
	return func(yield func(*registerv1.FetchResponse) bool) {
		f.whole = false
		file, err := os.Open(f.path)
		if err != nil {
			return
		}
		defer file.Close()
		for r := bufio.NewReader(file); ; {
			p := &registerv1.FetchResponse{}
			if err := protodelim.UnmarshalFrom(r, p); err != nil || !yield(p) {
				f.whole = errors.Is(err, io.EOF)
				return
			}
		}
	}
}

// load verifies the file's rows. Of a damaged file it gives the part before the damage, which
// counts as never confirmed.
func (f *copyFile) load(log *trust.Log) (h held) {
	for p := range f.pages() {
		more, err := h.rows.Extend(p.GetBatches(), log)
		if err != nil {
			break
		}
		h.rows, h.position = more, positionOf(p)
	}
	f.position = h.position
	if f.whole {
		h.confirmed = f.confirmed
	}
	return h
}

// save brings the file up to h.
func (f *copyFile) save(h held) (err error) {
	continues := f.whole && f.scope == h.scope && f.restored == h.restored && f.sequence <= h.sequence
	switch {
	case h.confirmed.IsZero() && h.sequence == 0, continues && f.sequence == h.sequence && !h.confirmed.After(f.confirmed):
		return nil
	case !continues || h.rows.Erased() > f.sequence || f.size > 2*h.rows.Size()+pageSize:
		f.size = 0
		err = os.MkdirAll(filepath.Dir(f.path), 0o700)
		if err == nil {
			err = disk.ReplaceFunc(f.path, 0o600, disk.SyncFile, func(file *os.File) error { return f.write(file, h, 0) })
		}
	case f.sequence < h.sequence:
		var news bytes.Buffer
		if err = f.write(&news, h, f.sequence); err == nil {
			err = disk.Append(f.path, news.Bytes())
		}
	}
	if err == nil {
		err = os.Chtimes(f.path, time.Time{}, time.Unix(max(0, h.confirmed.Unix()), 0))
	}
	f.exists = true
	f.whole = err == nil
	if err != nil {
		return fmt.Errorf("its file cannot be written: %w", err)
	}
	f.position, f.confirmed = h.position, h.confirmed
	return nil
}

func (f *copyFile) write(w io.Writer, h held, after uint64) error {
	for more := true; more; {
		p := page(h.rows, policy.Owners{All: true}, after)
		p.Scope = h.scope
		p.Restored = h.restored
		more = p.GetMore()
		if !more {
			p.Sequence = h.sequence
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

// remove deletes the file's folder, with all else that this machine keeps of the register.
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
