//go:build unix

package platform

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"warren/internal/disk"
	"warren/node/fault"
)

func isElevated() bool { return os.Geteuid() == 0 }

// systemDir returns the state folder of the machine's service, which holds the node's keys and
// data.
func systemDir(func(string) string) Dir { return "/var/lib/warren" }

func userDir(env environment) (Dir, error) { return xdgState(env, ".local", "state", "warren") }

// xdgState follows the XDG Base Directory Specification 0.8: an absolute
// $XDG_STATE_HOME, else the fallback below the home folder.
func xdgState(env environment, fallback ...string) (Dir, error) {
	if x := env.getenv("XDG_STATE_HOME"); filepath.IsAbs(x) {
		return Dir(filepath.Join(x, "warren")), nil
	}

	home, err := env.home()
	if err != nil {
		return "", fmt.Errorf("find the home folder: %w", err)
	}
	return Dir(filepath.Join(append([]string{home}, fallback...)...)), nil
}

func samePath(a, b string) bool { return a == b }

// mayHideFile reports whether an error from Stat could conceal an existing state file. On Unix it
// cannot, because every user may check whether one exists.
func mayHideFile(error) bool { return false }

// ensureDir creates the node's state folder, unless it exists.
func (d Dir) ensureDir() error {
	switch err := os.Mkdir(string(d), DirMode); {
	case err == nil:
		// The umask may have removed the x bits that other users need to reach the socket.
		if err := os.Chmod(string(d), DirMode); err != nil {
			return explainOSError(err, "make state folder", string(d))
		}
		if err := disk.SyncPath(filepath.Dir(string(d))); err != nil {
			return explainOSError(err, "make state folder", string(d))
		}
	case !errors.Is(err, fs.ErrExist):
		return explainOSError(err, "make state folder", string(d))
	}
	return nil
}

// checkOwnership returns an error if the folder belongs to another user, or if others can write to
// it. As elsewhere in this file, Try adds a hint for the user to the error.
func (d Dir) checkOwnership(info fs.FileInfo) error {
	if uid, isOurs := fileOwner(info); !isOurs {
		return fault.New(fault.Denied, "state folder %s belongs to uid %d, not to this user", d, uid).
			Try("chown it, or run warren as its owner")
	}

	if writableByOthers(info) {
		return fault.New(fault.Denied, "state folder %s can be changed by other users (mode %04o)", d, info.Mode().Perm()).
			Try("chmod 0711 %s", d)
	}
	return nil
}

// Private returns an error if other users could tamper with a folder, because it is a link, belongs
// to another user, or is writable by others. That error has the reason code "foreign".
func Private(dir string) error {
	info, err := os.Lstat(dir)
	if err != nil {
		return explainOSError(err, "look at folder", dir)
	}

	if _, isOurs := fileOwner(info); !info.IsDir() || !isOurs || writableByOthers(info) {
		return fault.New(fault.Denied, "folder %s does not belong to this user", dir).Try("another --dir DIR").Because("foreign")
	}
	return nil
}

// Tighten removes other users' access to the given state files and their backup copies. It returns
// the names of the files that were exposed, whose contents may already have been copied.
func (d Dir) Tighten(files ...string) (exposed []string) {
	for _, path := range files {
		for _, p := range []string{path, path + PreviousSuffix} {
			info, err := os.Lstat(p)
			if err != nil || !info.Mode().IsRegular() || !readableByOthers(info) {
				continue
			}
			if os.Chmod(p, KeyMode) == nil {
				exposed = append(exposed, filepath.Base(p))
			}
		}
	}
	return exposed
}

// Owns reports whether this user owns the file.
func Owns(path string) bool {
	info, err := os.Stat(path)
	if err != nil {
		return false
	}

	_, isOurs := fileOwner(info)
	return isOurs
}

// Access describes the file's permissions in a few words.
func Access(path string) string {
	info, err := os.Stat(path)
	if err != nil {
		return "an unknown mode"
	}
	return fmt.Sprintf("mode %04o", info.Mode().Perm())
}

// Exposed returns an error if other users may read the file.
func Exposed(path string) error {
	if info, err := os.Stat(path); err == nil && readableByOthers(info) {
		return fault.New(fault.Denied, "others can read %s (mode %04o)", path, info.Mode().Perm()).Try("chmod 600 %s", path)
	}
	return nil
}

// fileOwner returns the uid that owns the file, and whether that is this user.
func fileOwner(info fs.FileInfo) (uid int, isOurs bool) {
	st, ok := info.Sys().(*syscall.Stat_t)
	if !ok {
		return -1, false
	}
	return int(st.Uid), int(st.Uid) == os.Geteuid()
}

// writableByOthers reports whether group or world may change the folder.
func writableByOthers(info fs.FileInfo) bool { return info.Mode().Perm()&0o022 != 0 }

// readableByOthers reports whether group or world may read a secret.
func readableByOthers(info fs.FileInfo) bool { return info.Mode().Perm()&0o077 != 0 }
