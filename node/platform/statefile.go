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

// PreviousSuffix is appended to a state file's name for its previous generation, which is kept in
// case the file is damaged.
const PreviousSuffix = ".prev"

// MaxStateFile bounds the contents of a state file, in bytes.
const MaxStateFile = 256 << 20

// ErrCorrupt is wrapped by ReadFile when neither generation is intact.
var ErrCorrupt = errors.New("damaged")

// A state file is its data and this trailer:
//
//	magic "warrenS1" | length of data, 8 bytes big-endian | SHA-256 of all preceding bytes
const (
	magic       = "warrenS1"
	trailerSize = len(magic) + 8 + sha256.Size

	tempPattern = ".warren-*.tmp"
)

func makeTrailer(data []byte) []byte {
	trailer := binary.BigEndian.AppendUint64([]byte(magic), uint64(len(data)))
	hash := sha256.New()
	hash.Write(data)
	hash.Write(trailer)
	return hash.Sum(trailer)
}

// verifyTrailer checks the trailer of a state file, and returns the data before it.
func verifyTrailer(file []byte) ([]byte, error) {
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

// Overwrite writes a state file twice, which replaces its previous generation too. It is for data
// from which something was removed for good, so that recovering a damaged file cannot bring it
// back.
func Overwrite(path string, data []byte, perm fs.FileMode) error {
	err := WriteFile(path, data, perm)
	if err == nil {
		_ = WriteFile(path, data, perm) // the data is on disk either way
	}
	return err
}

// WriteFile replaces the state file at path with data, with mode perm. When it returns nil, the
// data is on disk and the previous generation is kept beside it. After an error or a crash,
// ReadFile returns either the old contents or the new. Each path must have only one writer at a
// time.
func WriteFile(path string, data []byte, perm fs.FileMode) error {
	if len(data) > MaxStateFile {
		return fmt.Errorf("state file %s of %d bytes is over %d", path, len(data), MaxStateFile)
	}

	r := &replacement{path: path, data: data, perm: perm}
	for _, step := range r.orderedSteps() {
		if err := step(); err != nil {
			if r.temp != "" {
				_ = removeFile(r.temp)
			}
			return explainOSError(err, "write state file", path)
		}
	}
	return nil
}

// replacement is one WriteFile in progress. After each step, ReadFile would return either the old
// contents or the new.
type replacement struct {
	path string
	data []byte
	perm fs.FileMode
	temp string // the file with the new contents, until it is renamed
}

func (r *replacement) orderedSteps() []func() error {
	return []func() error{r.writeNew, r.keepOld, r.renameNew, r.syncDir}
}

// writeNew writes the data and its trailer to a temporary file, and flushes it.
func (r *replacement) writeNew() error {
	f, err := createTemp(filepath.Dir(r.path), r.perm)
	if err != nil {
		return err
	}
	r.temp = f.Name()

	_, err = f.Write(r.data)
	if err == nil {
		_, err = f.Write(makeTrailer(r.data))
	}
	return errors.Join(err, f.Chmod(r.perm), f.Sync(), f.Close())
}

// tempName returns a random, unused path in dir.
func tempName(dir string) string {
	return filepath.Join(dir, strings.Replace(tempPattern, "*", rand.Text(), 1))
}

// keepOld saves the current file as path.prev. It skips a damaged file, which would displace the
// last intact generation. It prefers a hard link, because a crash after a rename would leave
// nothing at path, and ReadFile would report a lost generation.
func (r *replacement) keepOld() error {
	_, err := readVerified(r.path)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, ErrCorrupt) {
		return nil
	}
	if err != nil {
		return err
	}

	previous := r.path + PreviousSuffix
	_ = removeFile(previous) // if it stays, Link fails and Rename says why
	if os.Link(r.path, previous) == nil {
		return nil
	}
	return disk.Rename(r.path, previous)
}

func (r *replacement) renameNew() error {
	if err := disk.Rename(r.temp, r.path); err != nil {
		return err
	}
	r.temp = ""
	return nil
}

func (r *replacement) syncDir() error { return disk.SyncPath(filepath.Dir(r.path)) }

// ReadFile returns the contents of the state file at path. If that file is damaged or missing and
// the previous generation is intact, it returns that instead and sets recovered; the caller may
// then have to raise counters in the data. The error wraps fs.ErrNotExist if neither generation
// exists, and ErrCorrupt, with the file's name, if neither is intact.
func ReadFile(path string) (data []byte, recovered bool, err error) {
	data, err = readVerified(path)
	if err == nil {
		return data, false, nil
	}
	if !errors.Is(err, ErrCorrupt) && !errors.Is(err, fs.ErrNotExist) {
		return nil, false, explainOSError(err, "read state file", path)
	}

	previous, perr := readVerified(path + PreviousSuffix)
	if perr == nil {
		return previous, true, nil
	}

	if errors.Is(err, fs.ErrNotExist) && errors.Is(perr, fs.ErrNotExist) {
		return nil, false, fmt.Errorf("state file %s: %w", path, fs.ErrNotExist)
	}
	return nil, false, fault.New(fault.Internal, "state file %s is %w", path, ErrCorrupt).
		Try("restore it from a backup, or revoke this node and join again").Because("corrupt")
}

func readVerified(path string) ([]byte, error) {
	file, err := readBounded(path)
	if err != nil {
		return nil, err
	}
	return verifyTrailer(file)
}

func readBounded(path string) ([]byte, error) {
	var f *os.File
	// On Windows, this retries while another program has the file open exclusively.
	err := disk.RetryRead(func() (err error) {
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

	// A growing buffer would take twice the memory, and a large mesh's files have megabytes.
	contents := bytes.NewBuffer(make([]byte, 0, info.Size()+bytes.MinRead))
	_, err = contents.ReadFrom(io.LimitReader(f, int64(MaxStateFile+trailerSize)+1))
	return contents.Bytes(), err
}

// Remove deletes the state file at path and its previous generation. The previous generation goes
// first, so that an interrupted removal never brings old contents back. A missing file is not an
// error.
func Remove(path string) error {
	for _, p := range []string{path + PreviousSuffix, path} {
		if err := removeFile(p); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return explainOSError(err, "remove state file", path)
		}
		if err := disk.SyncPath(filepath.Dir(path)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return explainOSError(err, "remove state file", path)
		}
	}
	return nil
}

// removeTempFiles removes the temporary files that interrupted writes have left in dir.
func removeTempFiles(dir string) error {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}

	prefix, suffix, _ := strings.Cut(tempPattern, "*")
	for _, e := range entries {
		if !strings.HasPrefix(e.Name(), prefix) || !strings.HasSuffix(e.Name(), suffix) {
			continue
		}
		if err := removeFile(filepath.Join(dir, e.Name())); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

// removeFile removes a file, retrying while another program has it open on Windows.
func removeFile(path string) error {
	return disk.RetryWhileInUse(func() error { return os.Remove(path) })
}
