package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"warren/node/fault"
	"warren/node/platform"
	"warren/node/statedir"
)

// handOverRecoveryKey saves a new mesh's recovery key where the person says, and deletes the copy in
// the state folder once they confirm. It returns the file that has the key, which is that copy if
// anything ends the dialogue early.
func (a *app) handOverRecoveryKey(files statedir.Files, mesh string) string {
	ownCopy := files.Dir().Recovery()
	text, err := os.ReadFile(ownCopy)
	if err != nil {
		return ownCopy
	}

	a.say("")
	a.say("The recovery key restores access if the admins' keys are lost. Whoever has it controls the mesh.")
	a.say("Until you confirm that you have saved it, a copy stays in the state folder.")
	file, err := a.askForRecoveryFile(files.Dir(), mesh, text)
	if err != nil {
		return ownCopy
	}

	if err := files.NoteRecoveryKeyFile(file); err != nil { // so that no secret is sealed to the key while it lies there
		a.say("warning: %s", printable(fault.Of(err).Error()))
	}

	a.say("Wrote %s. Move it off this machine now: to a USB stick, a password manager or paper.", printable(file))
	if a.confirm("Have you saved the recovery key? warren then deletes its own copy.") != nil {
		return ownCopy
	}
	if err := files.DeleteRecoveryCopy(); err != nil {
		a.say("warning: %s", printable(fault.Of(err).Error()))
		return ownCopy
	}
	a.say("Deleted the copy in the state folder.")
	a.say("")
	return file
}

// askForRecoveryFile asks until text is in a new file, and returns its path.
func (a *app) askForRecoveryFile(state platform.Dir, mesh string, text []byte) (string, error) {
	folder, err := os.Getwd()
	if err != nil || isInside(folder, state) {
		folder = callerHome()
	}

	for {
		file, err := a.ask("File for the recovery key?", freeRecoveryFile(folder, mesh))
		if err != nil {
			return "", err
		}

		if file == "~" || strings.HasPrefix(file, "~/") { // no shell has seen the answer
			file = filepath.Join(callerHome(), file[1:])
		}
		if file, err = filepath.Abs(file); err != nil {
			return "", err
		}
		if info, err := os.Stat(file); err == nil && info.IsDir() {
			file = freeRecoveryFile(file, mesh)
		}

		if err = checkRecoveryFile(file, state); err == nil {
			err = platform.HandOverSecret(file, text)
		}
		if err == nil {
			return file, nil
		}
		a.say("%s. Name another file.", printable(fault.Of(err).Error()))
		folder = callerHome()
	}
}

// freeRecoveryFile proposes a file in folder that does not exist yet.
func freeRecoveryFile(folder, mesh string) string {
	file := filepath.Join(folder, "recovery-"+mesh+".txt")
	for n := 2; ; n++ {
		if _, err := os.Lstat(file); err != nil {
			return file
		}
		file = filepath.Join(folder, fmt.Sprintf("recovery-%s-%d.txt", mesh, n))
	}
}

// checkRecoveryFile refuses a place to which a recovery key must not or cannot be written.
func checkRecoveryFile(file string, state platform.Dir) error {
	if _, err := os.Lstat(file); err == nil {
		return fault.New(fault.Conflict, "%s already exists", file).Try("another file name")
	}
	folder := filepath.Dir(file)
	if _, err := os.Stat(folder); err != nil {
		return fault.New(fault.Invalid, "the folder of %s cannot be used: %w", file, err).Try("a file in a folder that exists")
	}
	if isInside(folder, state) {
		return fault.New(fault.Invalid, "%s is in warren's state folder, where the recovery key must not stay", file).Try("a file elsewhere, best on a USB stick")
	}
	return nil
}

// isInside reports whether folder is the state folder or lies in it, also by way of links.
func isInside(folder string, state platform.Dir) bool {
	stateInfo, err := os.Stat(string(state))
	if err != nil {
		return false
	}
	if absolute, err := filepath.Abs(folder); err == nil {
		folder = absolute
	}
	if resolved, err := filepath.EvalSymlinks(folder); err == nil {
		folder = resolved
	}

	for {
		if info, err := os.Stat(folder); err == nil && os.SameFile(info, stateInfo) {
			return true
		}
		parent := filepath.Dir(folder)
		if parent == folder {
			return false
		}
		folder = parent
	}
}

// callerHome returns the home folder of the person who runs this, also through sudo.
func callerHome() string {
	if uid := platform.CallerUID(); uid != platform.OwnUID() {
		if u, err := platform.LookupUID(uid); err == nil {
			return u.HomeDir
		}
	}
	home, _ := os.UserHomeDir() // empty is the working directory
	return home
}
