package filecopy

import (
	"errors"
	"io"
	"math"

	"golang.org/x/sys/unix"
)

// nextData skips the hole at offset, if there is one.
func nextData(f io.Seeker, offset int64) int64 {
	next, err := f.Seek(offset, unix.SEEK_DATA)
	switch {
	case errors.Is(err, unix.ENXIO):
		next = math.MaxInt64
	case err != nil, next == offset:
		return offset
	}

	// The digest skips the same blocks, so a wrong answer would go unnoticed. A shared folder
	// may pass on the answers of a Mac, whose SEEK_DATA jumps over data.
	if hole, err := f.Seek(offset, unix.SEEK_HOLE); err != nil || hole != offset {
		return offset
	}
	return next
}
