//go:build unix

package runner

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"

	jobv1 "warren/api/warren/job/v1"
	"warren/mesh/identity"
)

// A script is a file while it runs: SHELF/DIGEST-NAME/NAME. The path follows from user,
// name and text, so runs that overlap share the file and can lock it. The shelf is the
// node's, and the folder the user's. Each run inherits a descriptor of the folder with a
// read lock, so the kernel knows whether anybody uses it, across restarts of the node too.

// shelves has the one for the node's own user, and the one for others, who cannot enter
// the state folder. Neither is below /tmp, where anybody could put a node_modules.
func (r *Runner) shelves() (own, others string) {
	own, _ = filepath.Abs(filepath.Join(r.cfg.Dir, "scripts")) // without it, making the folder fails
	return own, fmt.Sprintf("%s/warren-scripts-%.4x", sharedShelves, sha256.Sum256([]byte(own)))
}

// onShelves runs f alone, and where programs see their files.
func (r *Runner) onShelves(f func() error) error {
	r.shelving.Lock()
	defer r.shelving.Unlock()
	if r.cfg.Files == nil {
		return f()
	}
	return r.cfg.Files(f)
}

// shelve gives the path of a script's file, and the descriptor that keeps it there.
func (r *Runner) shelve(user User, s *jobv1.Script, text []byte) (path string, keep *os.File, err error) {
	shelf, others := r.shelves()
	if user.UID != os.Geteuid() {
		shelf = others
	}
	name := fileName(s, text)
	folder := filepath.Join(shelf, fmt.Sprintf("%.12x-%s", sha256.Sum256(fmt.Appendf(nil, "%d %s", user.UID, text)), name))
	err = r.onShelves(func() error {
		_, _ = os.Mkdir(shelf, 0o700), os.Mkdir(folder, 0o700) // they may be there; else opening fails
		if keep, err = os.Open(folder); err != nil {
			return err
		}
		return cmp.Or(
			os.Chmod(shelf, 0o711),
			lockShared(keep),
			writeScript(folder, name, text, user.UID),
			keep.Chown(user.UID, -1))
	})
	if err != nil {
		_ = keep.Close()
		r.tidy()
		return "", nil, err
	}
	return filepath.Join(folder, name), keep, nil
}

// fileName is the script's own, without the version that the library adds. One that was
// typed is named after a line of its text, which pkill -f would find in its command line.
func fileName(s *jobv1.Script, text []byte) string {
	name := s.GetName()
	if stem, version, ok := strings.Cut(name, "@"); ok {
		name = stem + strings.TrimLeft(version, "0123456789")
	}
	typed := bytes.Contains(text, []byte(name)) && (strings.Contains(name, " ") || filepath.Ext(name) == "")
	if typed || strings.Trim(name, ".") == "" || strings.Contains(name, "/") || !identity.ValidText(name, 200) {
		return "script"
	}
	return name
}

// writeScript leaves a file alone that has the text already. The user may have put
// anything into the folder, so no link is followed and only a new file is written to.
func writeScript(folder, name string, text []byte, uid int) error {
	path := filepath.Join(folder, name)
	if f, err := os.OpenFile(path, os.O_RDONLY|unix.O_NOFOLLOW|unix.O_NONBLOCK, 0); err == nil {
		defer f.Close()
		if info, err := f.Stat(); err == nil && info.Mode() == 0o700 {
			if has, err := io.ReadAll(io.LimitReader(f, int64(len(text))+1)); err == nil && bytes.Equal(has, text) {
				return nil
			}
		}
	}
	_ = os.Remove(path) // if it stays, creating it fails
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o700)
	if err != nil {
		return err
	}
	_, err = f.Write(text)
	return cmp.Or(err, f.Chown(uid, -1), f.Close())
}

// tidy removes the scripts that no process uses. What a script has saved beside itself
// stays. Whatever fails is tried again after the next run.
func (r *Runner) tidy() {
	_ = r.onShelves(func() error {
		own, others := r.shelves()
		for _, shelf := range []string{own, others} {
			folders, _ := os.ReadDir(shelf)
			for _, entry := range folders {
				folder := filepath.Join(shelf, entry.Name())
				if _, name, ok := strings.Cut(entry.Name(), "-"); ok && !inUse(folder) {
					_, _ = os.Remove(filepath.Join(folder, name)), os.Remove(folder)
				}
			}
			_ = os.Remove(shelf)
		}
		return nil
	})
}

func inUse(folder string) bool {
	f, err := os.Open(folder)
	if err != nil {
		return true
	}
	defer f.Close()
	return isLocked(f)
}
