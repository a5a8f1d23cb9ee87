package platform

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"

	"warren/internal/disk"
	"warren/node/fault"
)

// Lock makes this process the only daemon of the state folder d, until release is called or the
// process ends for any reason. If another process has the lock, the error is a fault.Conflict that
// names it. Lock also removes the temporary files of interrupted writes, if the file system is
// writable.
func Lock(d Dir) (release func(), err error) {
	f, err := os.OpenFile(d.lockPath(), os.O_RDWR|os.O_CREATE, KeyMode)
	unwritable := disk.Unwritable(err)
	if unwritable { // full or read-only: lock the existing file, or else the folder itself
		if f, err = os.Open(d.lockPath()); errors.Is(err, fs.ErrNotExist) {
			f, err = os.Open(string(d))
		}
	}
	if err != nil {
		return nil, explainOSError(err, "lock state folder", string(d))
	}

	if err := disk.Lock(f, disk.FarByte); err != nil {
		holder, _ := io.ReadAll(io.LimitReader(f, 20))
		_ = f.Close()
		if !errors.Is(err, disk.ErrLocked) {
			return nil, explainOSError(err, "lock state folder", string(d))
		}

		by := ""
		if pid := strings.TrimSpace(string(holder)); pid != "" {
			by = " as process " + pid
		}
		return nil, fault.New(fault.Conflict, "a warren node is already running on state folder %s%s", d, by).
			Try("warren --state %s down", d).Because("running")
	}

	if !unwritable { // the process ID is stored only for the message above
		err = errors.Join(writeAtStart(f, fmt.Sprintf("%-20d", os.Getpid())), removeTempFiles(string(d)))
	}
	if err != nil && !disk.Unwritable(err) {
		_ = f.Close()
		return nil, explainOSError(err, "lock state folder", string(d))
	}
	return func() { disk.Unlock(f) }, nil
}

func writeAtStart(f *os.File, s string) error {
	_, err := f.WriteAt([]byte(s), 0)
	return err
}
