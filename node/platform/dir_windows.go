package platform

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/windows"

	"warren/internal/disk"
	"warren/node/fault"
)

// systemDir does not go by %ProgramData%, which every user can set.
func systemDir(func(string) string) Dir {
	base, err := windows.KnownFolderPath(windows.FOLDERID_ProgramData, windows.KF_FLAG_DONT_VERIFY)
	if err != nil {
		base = `C:\ProgramData`
	}
	return Dir(filepath.Join(base, "warren"))
}

// userDir is in the local part of the profile: keys must not roam.
func userDir(surroundings) (Dir, error) {
	base, err := windows.KnownFolderPath(windows.FOLDERID_LocalAppData, windows.KF_FLAG_DONT_VERIFY)
	if err != nil {
		return "", fmt.Errorf("find the local application data: %w", err)
	}
	return Dir(filepath.Join(base, "warren")), nil
}

func samePath(a, b string) bool { return strings.EqualFold(a, b) }

// hidden tells that a state file may well be there, in a folder closed to this user.
func hidden(err error) bool { return errors.Is(err, fs.ErrPermission) }

// make creates the folder with its list in one step, or closes one that is there to
// others. Every user may make folders in ProgramData: where one has made the
// system's, or has left files in it, an administrator sets it aside unread.
func (d Dir) make() error {
	if d.System() && !elevated() {
		return fault.New(fault.Denied, "only an administrator may use state folder %s", d).Try("again in a terminal that runs as administrator")
	}
	err := d.makeNew()
	if !errors.Is(err, fs.ErrExist) {
		return err
	}
	info, err := os.Stat(string(d))
	if err != nil || !info.IsDir() {
		return nil // Check says what is wrong
	}
	switch err := d.guarded(info); {
	case err == nil && !d.sealed():
		return d.restrict()
	case err == nil || !d.System() || fault.Of(err).Reason != "foreign":
		return err
	}
	if err := disk.Rename(string(d), fmt.Sprintf("%s.untrusted-%d", d, time.Now().UnixMilli())); err != nil {
		return fault.New(fault.Denied, "state folder %s cannot be trusted, and cannot be moved away: %w", d, errors.Unwrap(err)).
			Try("restart the machine, then delete it")
	}
	return d.makeNew()
}

func (d Dir) makeNew() error {
	sd, err := private(!elevated(), true)
	if err != nil {
		return err
	}
	name, err := windows.UTF16PtrFromString(longPath(string(d)))
	if err == nil {
		err = windows.CreateDirectory(name, attributes(sd))
	}
	if err != nil {
		return explain(err, "make state folder", string(d))
	}
	if d.System() {
		return d.recordOrigin()
	}
	return nil
}

// restrict closes the folder and what is in it to others.
func (d Dir) restrict() error { return d.restrictTo(personal(d.resolved())) }

// restrictTo leaves this process's account its rights if own.
func (d Dir) restrictTo(own bool) error {
	dir := d.resolved()
	err := restrict(dir, own, true)
	if err == nil {
		err = within(dir, func(path string, e fs.DirEntry, _ access) error {
			if err := restrict(path, own, e.IsDir()); !errors.Is(err, fs.ErrNotExist) {
				return err
			}
			return nil
		})
	}
	if err != nil {
		return explain(err, "set the access lists in", dir)
	}
	return nil
}

// sealed tells that the folder is as makeNew would have made it.
func (d Dir) sealed() bool {
	a, err := inspect(d.resolved())
	return err == nil && a.protected && len(a.others) == 0 && isOwn(a.owner) == personal(d.resolved())
}

// resolved is the folder without links and short names. The system's is never a link.
func (d Dir) resolved() string {
	if path, err := filepath.EvalSymlinks(string(d)); err == nil && !d.System() {
		return path
	}
	return string(d)
}

// guarded refuses a folder in which another user may have had a hand. One that is
// merely open to others passes if it is a node's: Explorer opens a folder to whoever
// clicks Continue, which must not take the machine out of its mesh. Tighten closes it.
func (d Dir) guarded(fs.FileInfo) error {
	dir := d.resolved()
	foreign := func(format string, args ...any) error {
		hint := "run warren as its owner, or another --state DIR"
		if d.System() {
			hint = fmt.Sprintf(`icacls "%s" /setowner *S-1-5-32-544 /t if you trust its contents; else warren join LINK, which sets it aside`, d)
		}
		return fault.New(fault.Denied, format, args...).Try("%s", hint).Because("foreign")
	}
	if info, err := os.Lstat(dir); err == nil && d.System() && info.Mode().Type() != fs.ModeDir {
		return foreign("state folder %s is a link", d)
	}
	a, err := inspect(dir)
	switch {
	case err != nil:
		return explain(err, "look at state folder", dir)
	case !trusted(a.owner):
		return foreign("state folder %s belongs to %s", d, accountName(a.owner))
	case d.System():
		err = d.checkOrigin()
	}
	if err != nil || len(a.others) == 0 {
		return err
	}
	entries, err := os.ReadDir(dir)
	if err != nil {
		return explain(err, "read state folder", dir)
	}
	if !d.System() && !adoptable(entries) {
		return fault.New(fault.Denied, "state folder %s is open to %s and holds other files", d, strings.Join(a.others, ", ")).
			Try("a new or empty folder as --state DIR")
	}
	err = within(dir, func(path string, _ fs.DirEntry, a access) error {
		if !trusted(a.owner) {
			return fmt.Errorf("%s belongs to %s", path, accountName(a.owner))
		}
		return nil
	})
	if err != nil {
		return foreign("state folder %s is open to others, and cannot be trusted: %w", d, err)
	}
	return nil
}

// adoptable tells that a folder with these entries is a node's, or is meant to become
// one. The access lists of anything else are not warren's to change.
func adoptable(entries []fs.DirEntry) bool {
	has := func(names ...string) bool {
		return slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return slices.Contains(names, strings.ToLower(e.Name())) })
	}
	return len(entries) == 0 || len(entries) == 1 && has("warren.yaml") || has("warren.lock", "node.key", "console.key")
}

// Private refuses a folder in which other users could have a hand.
func Private(dir string) error {
	a, err := inspect(dir)
	if err != nil {
		return explain(err, "look at folder", dir)
	}
	if !trusted(a.owner) || len(a.others) > 0 {
		return fault.New(fault.Denied, "folder %s does not belong to this user", dir).Try("another --dir DIR").Because("foreign")
	}
	return nil
}

// Tighten takes the folder and its state files, both generations, from other users
// who could read them, and names those files. What they have read they may keep.
func (d Dir) Tighten(files ...string) (open []string) {
	for _, path := range files {
		for _, p := range []string{path, path + PreviousSuffix} {
			if Exposed(p) != nil {
				open = append(open, filepath.Base(p))
			}
		}
	}
	if (len(open) > 0 || Exposed(d.resolved()) != nil) && d.restrict() != nil {
		return nil
	}
	return open
}

// Owns reports whether this user owns the file, or administers the machine.
func Owns(path string) bool {
	a, err := inspect(path)
	return elevated() || err == nil && isOwn(a.owner)
}

// Access says in a few words who may get at the file.
func Access(path string) string {
	switch a, err := inspect(path); {
	case err != nil:
		return "an unknown access list"
	case len(a.others) > 0:
		return "an access list that lets in " + strings.Join(a.others, ", ")
	}
	return "an access list that keeps other users out"
}

// Exposed is a fault where other users may read the file, else nil.
func Exposed(path string) error {
	if a, err := inspect(path); err == nil && len(a.others) > 0 {
		return fault.New(fault.Denied, "others can read %s (%s)", path, strings.Join(a.others, ", ")).Try("restart the node, which closes it to them")
	}
	return nil
}

// CreateForService is Create for a folder that SYSTEM is to use: one that was an
// administrator's own passes to Administrators.
func (d Dir) CreateForService() error {
	if err := d.Create(); err != nil || !personal(d.resolved()) {
		return err
	}
	return d.restrictTo(false)
}
