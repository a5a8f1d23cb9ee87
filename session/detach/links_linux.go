package detach

import (
	"errors"
	"os"

	"golang.org/x/sys/unix"
)

// WithoutLinks runs f, and the programs that f starts, in a copy of this thread's mounts in which the
// kernel follows no symbolic link but the given ones and those in /proc. A link that takes the place of
// a given one is not followed. The folders in the given paths must not be links.
//
// It needs CAP_SYS_ADMIN and Linux 5.12. Otherwise it returns errors.ErrUnsupported without calling f.
func WithoutLinks(followed []string, f func() error) error {
	ns, err := os.Open(ownMounts)
	if err != nil {
		return errors.Join(errors.ErrUnsupported, err)
	}
	defer ns.Close()

	return onDisposableThread(func() error {
		if err := blockLinks(ns, followed); err != nil {
			return errors.Join(errors.ErrUnsupported, err)
		}
		return f()
	})
}

// blockLinks moves this thread permanently to a copy of the mount namespace ns, with nosymfollow on
// every mount.
func blockLinks(ns *os.File, followed []string) error {
	if err := unix.Unshare(unix.CLONE_FS); err != nil {
		return err
	}
	if err := unix.Setns(int(ns.Fd()), unix.CLONE_NEWNS); err != nil {
		return err
	}
	if err := unix.Unshare(unix.CLONE_NEWNS); err != nil {
		return err
	}

	// A slave gets what the system mounts later, and passes none of its own mounts on.
	block := &unix.MountAttr{Attr_set: unix.MOUNT_ATTR_NOSYMFOLLOW, Propagation: unix.MS_SLAVE}
	if err := unix.MountSetattr(unix.AT_FDCWD, "/", unix.AT_RECURSIVE, block); err != nil {
		return err
	}
	for _, link := range followed {
		if err := allowLink(link); err != nil {
			return err
		}
	}
	return unix.MountSetattr(unix.AT_FDCWD, "/proc", 0, &unix.MountAttr{Attr_clr: unix.MOUNT_ATTR_NOSYMFOLLOW})
}

// allowLink mounts a link on itself, without nosymfollow.
func allowLink(link string) error {
	mount, err := unix.OpenTree(unix.AT_FDCWD, link, unix.OPEN_TREE_CLONE|unix.OPEN_TREE_CLOEXEC|unix.AT_SYMLINK_NOFOLLOW)
	if err != nil {
		return err
	}
	defer unix.Close(mount)

	if err := unix.MountSetattr(mount, "", unix.AT_EMPTY_PATH, &unix.MountAttr{Attr_clr: unix.MOUNT_ATTR_NOSYMFOLLOW}); err != nil {
		return err
	}
	return unix.MoveMount(mount, "", unix.AT_FDCWD, link, unix.MOVE_MOUNT_F_EMPTY_PATH)
}
