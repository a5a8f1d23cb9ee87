package filecopy

import (
	"errors"
	"io"
	"math"

	"golang.org/x/sys/unix"
)

// nextData returns the end of a sparse file's hole at offset, or offset if there is no hole.
func nextData(f io.Seeker, offset int64) int64 {
	next, err := f.Seek(offset, unix.SEEK_DATA)
	switch {
	case errors.Is(err, unix.ENXIO):
		next = math.MaxInt64
	case err != nil, next == offset:
		return offset
	}

	// Confirm the hole. The digest skips the same blocks, so a wrong result would go unnoticed, and
	// a shared folder may pass on the results of a Mac, whose SEEK_DATA jumps over data.
	if hole, err := f.Seek(offset, unix.SEEK_HOLE); err != nil || hole != offset {
		return offset
	}
	return next
}
