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

func elevated() bool { return os.Geteuid() == 0 }

func systemDir(func(string) string) Dir { return "/var/lib/warren" }

func userDir(s surroundings) (Dir, error) { return xdgState(s, ".local", "state", "warren") }

// xdgState follows the XDG Base Directory Specification 0.8: an absolute
// $XDG_STATE_HOME, else the fallback below the home folder.
func xdgState(s surroundings, fallback ...string) (Dir, error) {
	if x := s.env("XDG_STATE_HOME"); filepath.IsAbs(x) {
		return Dir(filepath.Join(x, "warren")), nil
	}
	home, err := s.home()
	if err != nil {
		return "", fmt.Errorf("find the home folder: %w", err)
	}
	return Dir(filepath.Join(append([]string{home}, fallback...)...)), nil
}

func samePath(a, b string) bool { return a == b }

// hidden reports false: everybody may ask whether a state file is there.
func hidden(error) bool { return false }

func (d Dir) make() error {
	switch err := os.Mkdir(string(d), DirMode); {
	case err == nil:
		// The umask may have taken the x bits by which others reach the socket.
		if err := os.Chmod(string(d), DirMode); err != nil {
			return explain(err, "make state folder", string(d))
		}
		if err := disk.SyncPath(filepath.Dir(string(d))); err != nil {
			return explain(err, "make state folder", string(d))
		}
	case !errors.Is(err, fs.ErrExist):
		return explain(err, "make state folder", string(d))
	}
	return nil
}

// guarded refuses a folder that is not this user's alone to change.
func (d Dir) guarded(info fs.FileInfo) error {
	if uid, own := owner(info); !own {
		return fault.New(fault.Denied, "state folder %s belongs to uid %d, not to this user", d, uid).
			Try("chown it, or run warren as its owner")
	}
	if writableByOthers(info) {
		return fault.New(fault.Denied, "state folder %s can be changed by other users (mode %04o)", d, info.Mode().Perm()).
			Try("chmod 0711 %s", d)
	}
	return nil
}

// Private refuses a folder in which other users could have a hand: one that is
// a link, is not this user's, or lets others write.
func Private(dir string) error {
	info, err := os.Lstat(dir)
	if err != nil {
		return explain(err, "look at folder", dir)
	}
	if _, own := owner(info); !info.IsDir() || !own || writableByOthers(info) {
		return fault.New(fault.Denied, "folder %s does not belong to this user", dir).Try("another --dir DIR").Because("foreign")
	}
	return nil
}

// Tighten takes the folder's state files, both generations, from other users
// who could read them, and names those. What they have read they may keep.
func (d Dir) Tighten(files ...string) (open []string) {
	for _, path := range files {
		for _, p := range []string{path, path + PreviousSuffix} {
			info, err := os.Lstat(p)
			if err != nil || !info.Mode().IsRegular() || !readableByOthers(info) {
				continue
			}
			if os.Chmod(p, KeyMode) == nil {
				open = append(open, filepath.Base(p))
			}
		}
	}
	return open
}

// Owns reports whether this user owns the file.
func Owns(path string) bool {
	info, err := os.Stat(path)
	if err != nil {
		return false
	}
	_, own := owner(info)
	return own
}

// Access says in a few words who may get at the file.
func Access(path string) string {
	info, err := os.Stat(path)
	if err != nil {
		return "an unknown mode"
	}
	return fmt.Sprintf("mode %04o", info.Mode().Perm())
}

// Exposed is a fault where other users may read the file, else nil.
func Exposed(path string) error {
	if info, err := os.Stat(path); err == nil && readableByOthers(info) {
		return fault.New(fault.Denied, "others can read %s (mode %04o)", path, info.Mode().Perm()).Try("chmod 600 %s", path)
	}
	return nil
}

// owner is the uid that owns the file, and whether that is this user.
func owner(info fs.FileInfo) (uid int, own bool) {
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
