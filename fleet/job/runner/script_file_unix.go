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

// While a script runs, it is stored in the file ROOT/DIGEST-NAME/NAME. The path is derived from
// user, name and text, so overlapping runs share the file and can lock it. The node owns the root,
// and the job's user owns the folder. Each run inherits a descriptor of the folder with a read
// lock, so the kernel knows whether the script is in use, even across restarts of the node.

// scriptRoots returns the root for scripts of the node's own user, and the root for other users,
// who cannot enter the state directory. Neither is under /tmp, where anybody could plant a
// node_modules.
func (r *Runner) scriptRoots() (own, others string) {
	own, _ = filepath.Abs(filepath.Join(r.cfg.Dir, "scripts")) // after an error, creating the folder fails
	return own, fmt.Sprintf("%s/warren-scripts-%.4x", sharedScriptDir, sha256.Sum256([]byte(own)))
}

// withScriptFiles calls f under scriptFilesMu, with the view of the file system that jobs have.
func (r *Runner) withScriptFiles(f func() error) error {
	r.scriptFilesMu.Lock()
	defer r.scriptFilesMu.Unlock()
	if r.cfg.Files == nil {
		return f()
	}
	return r.cfg.Files(f)
}

// storeScript writes a script's file, and returns its path and the locked descriptor that protects
// it from removal.
func (r *Runner) storeScript(user User, s *jobv1.Script, text []byte) (path string, lock *os.File, err error) {
	root, others := r.scriptRoots()
	if user.UID != os.Geteuid() {
		root = others
	}

	name := fileName(s, text)
	folder := filepath.Join(root, fmt.Sprintf("%.12x-%s", sha256.Sum256(fmt.Appendf(nil, "%d %s", user.UID, text)), name))

	err = r.withScriptFiles(func() error {
		// The folders may already exist. After any other error, Open fails.
		_ = os.Mkdir(root, 0o700)
		_ = os.Mkdir(folder, 0o700)
		if lock, err = os.Open(folder); err != nil {
			return err
		}
		return cmp.Or(
			os.Chmod(root, 0o711),
			lockShared(lock),
			writeScript(folder, name, text, user.UID),
			lock.Chown(user.UID, -1))
	})
	if err != nil {
		_ = lock.Close()
		r.removeUnusedScripts()
		return "", nil, err
	}

	return filepath.Join(folder, name), lock, nil
}

// fileName returns the script's own name, without the version that the script library adds. A
// script that was typed in is named after a line of its text, which a pkill -f in it would match in
// its own command line; it is called "script" instead.
func fileName(s *jobv1.Script, text []byte) string {
	name := s.GetName()
	if stem, version, ok := strings.Cut(name, "@"); ok {
		name = stem + strings.TrimLeft(version, "0123456789")
	}

	typed := bytes.Contains(text, []byte(name)) && (strings.Contains(name, " ") || filepath.Ext(name) == "")
	isValid := strings.Trim(name, ".") != "" && !strings.Contains(name, "/") && identity.ValidText(name, 200)
	if typed || !isValid {
		return "script"
	}
	return name
}

// writeScript writes the file, unless it already has the text. The user may have put anything into
// the folder, so no link is followed and only a newly created file is written to.
func writeScript(folder, name string, text []byte, uid int) error {
	path := filepath.Join(folder, name)
	if f, err := os.OpenFile(path, os.O_RDONLY|unix.O_NOFOLLOW|unix.O_NONBLOCK, 0); err == nil {
		defer f.Close()
		if info, err := f.Stat(); err == nil && info.Mode() == 0o700 {
			if existing, err := io.ReadAll(io.LimitReader(f, int64(len(text))+1)); err == nil && bytes.Equal(existing, text) {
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

// removeUnusedScripts removes the scripts that no process uses. Files that a script has saved
// beside itself stay. A failed removal is tried again after the next run.
func (r *Runner) removeUnusedScripts() {
	_ = r.withScriptFiles(func() error {
		own, others := r.scriptRoots()
		for _, root := range []string{own, others} {
			folders, _ := os.ReadDir(root)
			for _, entry := range folders {
				folder := filepath.Join(root, entry.Name())
				// A folder is named DIGEST-NAME, and holds the script NAME. Removing a folder or a
				// root fails unless it is empty.
				if _, name, ok := strings.Cut(entry.Name(), "-"); ok && !inUse(folder) {
					_ = os.Remove(filepath.Join(folder, name))
					_ = os.Remove(folder)
				}
			}
			_ = os.Remove(root)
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
