package filecopy

import (
	"testing"

	"golang.org/x/sys/unix"
)

// fakeMacFile seeks as macOS does in a file whose only hole is from offset 100 to 200.
type fakeMacFile struct{}

func (fakeMacFile) Seek(offset int64, whence int) (int64, error) {
	switch {
	case offset >= 200:
		return 0, unix.ENXIO
	case whence == unix.SEEK_DATA:
		return 200, nil
	}
	return max(offset, 100), nil
}

func TestOnlyHolesAreSkipped(t *testing.T) {
	for offset, want := range map[int64]int64{50: 50, 100: 200, 150: 200, 250: 250} {
		if got := nextData(fakeMacFile{}, offset); got != want {
			t.Errorf("from %d, reading goes on at %d, want %d", offset, got, want)
		}
	}
}
