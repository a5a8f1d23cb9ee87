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

// Lock makes this process the one daemon of d until release is called or the
// process ends, however it ends. Where another has it, the error is a conflict
// that names it. What interrupted writes left behind is removed, where the file
// system takes that.
func Lock(d Dir) (release func(), err error) {
	f, err := os.OpenFile(d.lock(), os.O_RDWR|os.O_CREATE, KeyMode)
	frozen := disk.Unwritable(err)
	if frozen {
		if f, err = os.Open(d.lock()); errors.Is(err, fs.ErrNotExist) {
			f, err = os.Open(string(d))
		}
	}
	if err != nil {
		return nil, explain(err, "lock state folder", string(d))
	}
	if err := disk.Lock(f, disk.FarByte); err != nil {
		holder, _ := io.ReadAll(io.LimitReader(f, 20))
		_ = f.Close()
		if !errors.Is(err, disk.ErrLocked) {
			return nil, explain(err, "lock state folder", string(d))
		}
		by := ""
		if pid := strings.TrimSpace(string(holder)); pid != "" {
			by = " as process " + pid
		}
		return nil, fault.New(fault.Conflict, "a warren node is already running on state folder %s%s", d, by).
			Try("warren --state %s down", d).Because("running")
	}
	if !frozen { // the number only serves the sentence above
		err = errors.Join(writeAt(f, fmt.Sprintf("%-20d", os.Getpid())), sweep(string(d)))
	}
	if err != nil && !disk.Unwritable(err) {
		_ = f.Close()
		return nil, explain(err, "lock state folder", string(d))
	}
	return func() { disk.Unlock(f) }, nil
}

func writeAt(f *os.File, s string) error {
	_, err := f.WriteAt([]byte(s), 0)
	return err
}
