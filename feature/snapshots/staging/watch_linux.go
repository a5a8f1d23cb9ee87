package staging

import (
	"errors"

	"golang.org/x/sys/unix"
)

// moveWatch uses inotify(7) to notice when a folder or a link is renamed or deleted. If inotify is
// unavailable, it notices nothing. The zero value is ready to use.
type moveWatch struct {
	fd     int
	isOpen bool
	// pathWasGone is set if a path had disappeared before it could be watched.
	pathWasGone bool
}

func (w *moveWatch) addPath(path string, isLink bool) {
	if !w.isOpen {
		fd, err := unix.InotifyInit1(unix.IN_CLOEXEC)
		if err != nil {
			return
		}
		w.fd = fd
		w.isOpen = true
	}

	events := uint32(unix.IN_MOVE_SELF | unix.IN_DELETE_SELF | unix.IN_DONT_FOLLOW)
	if isLink {
		// Removing one name of a hard-linked symbolic link does not delete it, but changes its link
		// count.
		events |= unix.IN_ATTRIB
	}
	if _, err := unix.InotifyAddWatch(w.fd, path, events); errors.Is(err, unix.ENOENT) {
		w.pathWasGone = true
	}
}

// hasFired reports whether any watched path has been renamed or deleted.
func (w *moveWatch) hasFired() bool {
	if !w.isOpen {
		return false
	}
	pendingBytes, _ := unix.IoctlGetInt(w.fd, unix.TIOCINQ) // TIOCINQ is FIONREAD, which cannot fail here
	return w.pathWasGone || pendingBytes > 0
}

func (w *moveWatch) close() {
	if w.isOpen {
		_ = unix.Close(w.fd)
	}
}
