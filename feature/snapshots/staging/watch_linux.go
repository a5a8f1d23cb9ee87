package staging

import (
	"errors"

	"golang.org/x/sys/unix"
)

// moveWatch notices that a folder or a link loses its name, by inotify(7). Without inotify it notices
// nothing. The zero value is ready.
type moveWatch struct {
	fd     int
	isOpen bool
	// missed is set if a path was gone before it could be watched.
	missed bool
}

func (w *moveWatch) add(path string, isLink bool) {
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
		events |= unix.IN_ATTRIB // a link with a second name is not deleted, but its count of names changes
	}
	if _, err := unix.InotifyAddWatch(w.fd, path, events); errors.Is(err, unix.ENOENT) {
		w.missed = true
	}
}

func (w *moveWatch) hasFired() bool {
	if !w.isOpen {
		return false
	}
	pendingBytes, _ := unix.IoctlGetInt(w.fd, unix.TIOCINQ) // FIONREAD cannot fail here
	return w.missed || pendingBytes > 0
}

func (w *moveWatch) close() {
	if w.isOpen {
		_ = unix.Close(w.fd)
	}
}
