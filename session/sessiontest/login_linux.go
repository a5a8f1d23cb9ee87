package sessiontest

import (
	"errors"
	"fmt"
	"os"
	"os/user"
	"path/filepath"
	"runtime"
	"syscall"

	"golang.org/x/sys/unix"
)

// profileFiles returns the files in the home folder that login shells use.
func profileFiles() []string {
	return []string{".profile", ".bash_profile", ".bash_login", ".bashrc", ".bash_logout", ".zshenv", ".zprofile", ".zshrc", ".zlogin"}
}

// environmentFiles returns the files from which every login gets variables.
func environmentFiles() []string {
	return []string{"/etc/environment", "/etc/default/locale", "/etc/locale.conf"}
}

// PlainLogin hides this user's shell profiles and the machine's environment files, so that the
// machine's configuration can neither slow down nor break a test. It executes the test binary again
// in its own mount namespace. Without root and the right to create one, it does nothing. Call it
// first in TestMain.
func PlainLogin() {
	if os.Geteuid() != 0 {
		return
	}

	runtime.LockOSThread() // the namespace belongs to the thread, and survives its exec
	defer runtime.UnlockOSThread()
	if err := plainLogin(); err != nil {
		fmt.Fprintln(os.Stderr, "hide the profiles at home:", err)
		os.Exit(1)
	}
}

func plainLogin() error {
	me, err := user.Current()
	if err != nil {
		return err
	}

	files := []string(nil)
	all := environmentFiles()
	for _, name := range profileFiles() {
		all = append(all, filepath.Join(me.HomeDir, name))
	}
	for _, path := range all {
		if info, err := os.Stat(path); err == nil && info.Mode().IsRegular() {
			files = append(files, path)
		}
	}
	if len(files) == 0 {
		return nil // there are none, or they are hidden already
	}

	if err := unix.Unshare(unix.CLONE_NEWNS); err != nil {
		if errors.Is(err, unix.EPERM) {
			return nil // root in a container may lack the right
		}
		return err
	}
	if err := unix.Mount("", "/", "", unix.MS_REC|unix.MS_PRIVATE, ""); err != nil {
		return err
	}
	for _, path := range files {
		if err := unix.Mount(os.DevNull, path, "", unix.MS_BIND, ""); err != nil {
			return fmt.Errorf("%s: %w", path, err)
		}
	}

	self, err := os.Executable()
	if err != nil {
		return err
	}
	return syscall.Exec(self, os.Args, os.Environ())
}
