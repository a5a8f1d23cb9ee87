package platform

import (
	"bytes"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"warren/internal/disk"
	"warren/node/fault"
)

// PreviousSuffix names the generation before a state file.
const PreviousSuffix = ".prev"

// MaxStateFile bounds the contents of a state file, in bytes.
const MaxStateFile = 256 << 20

// ErrCorrupt is what ReadFile wraps where neither generation is whole.
var ErrCorrupt = errors.New("damaged")

// A state file is its data and this trailer:
//
//	magic "warrenS1" | length of data, 8 bytes big-endian | SHA-256 of all before
const (
	magic       = "warrenS1"
	trailerSize = len(magic) + 8 + sha256.Size

	tempPattern = ".warren-*.tmp"
)

func seal(data []byte) []byte {
	out := make([]byte, 0, len(data)+trailerSize)
	out = append(out, data...)
	out = append(out, magic...)
	out = binary.BigEndian.AppendUint64(out, uint64(len(data)))
	sum := sha256.Sum256(out)
	return append(out, sum[:]...)
}

func unseal(file []byte) ([]byte, error) {
	n := len(file) - trailerSize
	if n < 0 {
		return nil, fmt.Errorf("%d bytes are too few: %w", len(file), ErrCorrupt)
	}
	trailer := file[n:]
	if string(trailer[:len(magic)]) != magic || binary.BigEndian.Uint64(trailer[len(magic):]) != uint64(n) {
		return nil, fmt.Errorf("cut or overwritten: %w", ErrCorrupt)
	}
	sum := sha256.Sum256(file[:len(file)-sha256.Size])
	if !bytes.Equal(sum[:], trailer[len(trailer)-sha256.Size:]) {
		return nil, fmt.Errorf("checksum differs: %w", ErrCorrupt)
	}
	return file[:n:n], nil
}

// Overwrite is WriteFile for data from which something was removed for good: it
// replaces the generation before too, which stands in for a damaged file.
func Overwrite(path string, data []byte, perm fs.FileMode) error {
	err := WriteFile(path, data, perm)
	if err == nil {
		_ = WriteFile(path, data, perm) // the data is on disk either way
	}
	return err
}

// WriteFile replaces the state file at path by data, with mode perm. When it
// returns nil the data is on disk and the generation before is kept beside it;
// when it returns an error, or the machine stops in between, ReadFile gives
// the old contents or the new. One writer at a time per path.
func WriteFile(path string, data []byte, perm fs.FileMode) error {
	if len(data) > MaxStateFile {
		return fmt.Errorf("state file %s of %d bytes is over %d", path, len(data), MaxStateFile)
	}
	r := &replacement{path: path, data: data, perm: perm}
	for _, step := range r.steps() {
		if err := step(); err != nil {
			if r.temp != "" {
				_ = remove(r.temp)
			}
			return explain(err, "write state file", path)
		}
	}
	return nil
}

// replacement is one WriteFile under way. Each step leaves the folder in a
// state from which ReadFile gives the old contents or the new.
type replacement struct {
	path string
	data []byte
	perm fs.FileMode
	temp string // the new contents until they have their name
}

func (r *replacement) steps() []func() error {
	return []func() error{r.writeNew, r.keepOld, r.swap, r.settle}
}

func (r *replacement) writeNew() (err error) {
	r.temp, err = writeTemp(filepath.Dir(r.path), seal(r.data), r.perm)
	return err
}

// writeTemp writes contents to a new file in dir and flushes it. The name is
// set as soon as the file is there.
func writeTemp(dir string, contents []byte, perm fs.FileMode) (name string, err error) {
	f, err := createTemp(dir, perm)
	if err != nil {
		return "", err
	}
	return f.Name(), fill(f, contents, perm)
}

// fill writes a new file, flushes it and closes it.
func fill(f *os.File, contents []byte, perm fs.FileMode) error {
	_, err := f.Write(contents)
	return errors.Join(err, f.Chmod(perm), f.Sync(), f.Close())
}

// tempName is a path in dir that no file has.
func tempName(dir string) string {
	return filepath.Join(dir, strings.Replace(tempPattern, "*", rand.Text(), 1))
}

// keepOld gives the present contents the name path.prev. A damaged file is
// left to be replaced: it would push out the last whole generation. It makes a
// hard link where it can, because a crash after a rename would leave nothing at
// path, and ReadFile would report a lost generation.
func (r *replacement) keepOld() error {
	_, err := readSealed(r.path)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, ErrCorrupt) {
		return nil
	}
	if err != nil {
		return err
	}
	previous := r.path + PreviousSuffix
	_ = remove(previous) // if it stays, Link fails and Rename says why
	if os.Link(r.path, previous) == nil {
		return nil
	}
	return disk.Rename(r.path, previous)
}

func (r *replacement) swap() error {
	if err := disk.Rename(r.temp, r.path); err != nil {
		return err
	}
	r.temp = ""
	return nil
}

func (r *replacement) settle() error { return disk.SyncPath(filepath.Dir(r.path)) }

// ReadFile gives the contents of the state file at path. Where that file is
// damaged or gone and the generation before is whole, it gives that one and
// recovered is true: counters in it may have to be raised. Errors wrap
// fs.ErrNotExist where neither is there and ErrCorrupt, with the file's name,
// where neither is whole.
func ReadFile(path string) (data []byte, recovered bool, err error) {
	data, err = readSealed(path)
	if err == nil {
		return data, false, nil
	}
	if !errors.Is(err, ErrCorrupt) && !errors.Is(err, fs.ErrNotExist) {
		return nil, false, explain(err, "read state file", path)
	}
	previous, perr := readSealed(path + PreviousSuffix)
	if perr == nil {
		return previous, true, nil
	}
	if errors.Is(err, fs.ErrNotExist) && errors.Is(perr, fs.ErrNotExist) {
		return nil, false, fmt.Errorf("state file %s: %w", path, fs.ErrNotExist)
	}
	return nil, false, fault.New(fault.Internal, "state file %s is %w", path, ErrCorrupt).
		Try("restore it from a backup, or revoke this node and join again").Because("corrupt")
}

func readSealed(path string) ([]byte, error) {
	file, err := readBounded(path)
	if err != nil {
		return nil, err
	}
	return unseal(file)
}

func readBounded(path string) ([]byte, error) {
	var f *os.File
	err := disk.PatientlyRead(func() (err error) {
		f, err = os.Open(path)
		return err
	})
	if err != nil {
		return nil, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	if !info.Mode().IsRegular() || info.Size() > int64(MaxStateFile+trailerSize) {
		return nil, fmt.Errorf("%s is no regular file of a fitting size: %w", path, ErrCorrupt)
	}
	return io.ReadAll(io.LimitReader(f, int64(MaxStateFile+trailerSize)+1))
}

// Remove deletes the state file at path and the generation before. The older
// goes first, so that what is removed half-way never comes back. A file that
// is not there is no error.
func Remove(path string) error {
	for _, p := range []string{path + PreviousSuffix, path} {
		if err := remove(p); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return explain(err, "remove state file", path)
		}
		if err := disk.SyncPath(filepath.Dir(path)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return explain(err, "remove state file", path)
		}
	}
	return nil
}

// sweep removes what interrupted writes left in the folder.
func sweep(dir string) error {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	prefix, suffix, _ := strings.Cut(tempPattern, "*")
	for _, e := range entries {
		if !strings.HasPrefix(e.Name(), prefix) || !strings.HasSuffix(e.Name(), suffix) {
			continue
		}
		if err := remove(filepath.Join(dir, e.Name())); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

func remove(path string) error { return disk.Patiently(func() error { return os.Remove(path) }) }
