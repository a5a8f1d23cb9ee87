package store

import (
	"errors"
	"os"
	"testing"
)

func TestNoEntryIsDeletedBeforeTheLowerMarkIsFlushed(t *testing.T) {
	for name, first := range map[string]uint64{"the whole log": 1, "its end": 2} {
		d := open(t, t.TempDir())
		// The null device takes every write, and refuses every flush.
		null, err := os.OpenFile(os.DevNull, os.O_RDWR, 0)
		if err := errors.Join(err, d.StoreLog(entry(1)), d.StoreLog(entry(2)), d.mark.Close()); err != nil {
			t.Fatal(err)
		}
		d.mark = null

		deleteErr := d.DeleteRange(first, 2)
		if last, _ := d.LastIndex(); deleteErr == nil || last != 2 {
			t.Errorf("deleting %s gives the error %v, and leaves %d entries", name, deleteErr, last)
		}
		if err := d.Close(); err != nil {
			t.Fatal(err)
		}
	}
}
