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

// A Dir is a node's state folder, which holds its private keys. This file keeps that folder private
// on Windows. The trusted accounts are SYSTEM, Administrators and this process's own account; all
// the rest are "others". Errors carry a hint for the user (Try), and the reason code "foreign"
// (Because) if another user may have tampered with the folder.

// systemDir returns the system-wide state folder. It ignores %ProgramData%, which every user can
// set.
func systemDir(func(string) string) Dir {
	base, err := windows.KnownFolderPath(windows.FOLDERID_ProgramData, windows.KF_FLAG_DONT_VERIFY)
	if err != nil {
		base = `C:\ProgramData`
	}
	return Dir(filepath.Join(base, "warren"))
}

// userDir returns the user's state folder. It is in the local part of the profile, because keys
// must not roam.
func userDir(environment) (Dir, error) {
	base, err := windows.KnownFolderPath(windows.FOLDERID_LocalAppData, windows.KF_FLAG_DONT_VERIFY)
	if err != nil {
		return "", fmt.Errorf("find the local application data: %w", err)
	}
	return Dir(filepath.Join(base, "warren")), nil
}

func samePath(a, b string) bool { return strings.EqualFold(a, b) }

// mayHideFile reports whether an error from Stat could conceal a state file in a folder that this
// user cannot read.
func mayHideFile(err error) bool { return errors.Is(err, fs.ErrPermission) }

// ensureDir creates the state folder together with its access list, or makes an existing folder
// private. Every user may create folders in ProgramData. So if another user has created the
// system-wide folder or left files in it, that folder is renamed without being used, and a new one
// is created.
func (d Dir) ensureDir() error {
	if d.System() && !isElevated() {
		return fault.New(fault.Denied, "only an administrator may use state folder %s", d).Try("again in a terminal that runs as administrator")
	}

	err := d.makeNew()
	if !errors.Is(err, fs.ErrExist) {
		return err
	}

	info, err := os.Stat(string(d))
	if err != nil || !info.IsDir() {
		return nil // Dir.Check reports the problem
	}

	err = d.checkOwnership(info)
	if err == nil {
		if d.hasPrivateAccess() {
			return nil
		}
		return d.makePrivate()
	}

	mustSetAside := d.System() && fault.Of(err).Reason == "foreign"
	if !mustSetAside {
		return err
	}

	if err := disk.Rename(string(d), fmt.Sprintf("%s.untrusted-%d", d, time.Now().UnixMilli())); err != nil {
		return fault.New(fault.Denied, "state folder %s cannot be trusted, and cannot be moved away: %w", d, errors.Unwrap(err)).
			Try("restart the machine, then delete it")
	}
	return d.makeNew()
}

// makeNew creates the folder with a private access list. For the system-wide folder it also records
// a proof that warren has created it.
func (d Dir) makeNew() error {
	const isFolder = true
	includeSelf := !isElevated() // an administrator has access through the group
	sd, err := privateDescriptor(includeSelf, isFolder)
	if err != nil {
		return err
	}

	name, err := windows.UTF16PtrFromString(longPath(string(d)))
	if err == nil {
		err = windows.CreateDirectory(name, securityAttributes(sd))
	}
	if err != nil {
		return explainOSError(err, "make state folder", string(d))
	}

	if d.System() {
		return d.recordOrigin()
	}
	return nil
}

// makePrivate denies other users access to the folder and its contents.
func (d Dir) makePrivate() error { return d.setPrivateAccess(shouldIncludeSelf(d.resolvedPath())) }

// setPrivateAccess replaces the access lists of the folder and its contents. With includeSelf, this
// process's account keeps its rights.
func (d Dir) setPrivateAccess(includeSelf bool) error {
	dir := d.resolvedPath()
	const isFolder = true
	err := makePrivate(dir, includeSelf, isFolder)
	if err == nil {
		err = walkContents(dir, func(path string, e fs.DirEntry, _ fileAccess) error {
			if err := makePrivate(path, includeSelf, e.IsDir()); !errors.Is(err, fs.ErrNotExist) {
				return err
			}
			return nil
		})
	}
	if err != nil {
		return explainOSError(err, "set the access lists in", dir)
	}
	return nil
}

// hasPrivateAccess reports whether the folder has the owner and access list that makeNew would give
// it: the list inherits nothing and admits no others, and this process's account is the owner
// exactly if it needs rights of its own.
func (d Dir) hasPrivateAccess() bool {
	a, err := readAccess(d.resolvedPath())
	excludesOthers := err == nil && a.protected && len(a.others) == 0
	return excludesOthers && isOwnAccount(a.owner) == shouldIncludeSelf(d.resolvedPath())
}

// resolvedPath returns the folder's path with links and short names resolved. The system-wide
// folder must not be a link, so its path is returned unchanged.
func (d Dir) resolvedPath() string {
	if path, err := filepath.EvalSymlinks(string(d)); err == nil && !d.System() {
		return path
	}
	return string(d)
}

// checkOwnership returns an error if another user may have tampered with the folder. A node's
// folder that is merely accessible to others passes, and Tighten makes it private again. Explorer
// grants access to a user who clicks Continue, and that must not take the machine out of its mesh.
func (d Dir) checkOwnership(fs.FileInfo) error {
	dir := d.resolvedPath()
	foreignError := func(format string, args ...any) error {
		hint := "run warren as its owner, or another --state DIR"
		if d.System() {
			hint = fmt.Sprintf(`icacls "%s" /setowner *S-1-5-32-544 /t if you trust its contents; else warren join LINK, which sets it aside`, d)
		}
		return fault.New(fault.Denied, format, args...).Try("%s", hint).Because("foreign")
	}

	if info, err := os.Lstat(dir); err == nil && d.System() && info.Mode().Type() != fs.ModeDir {
		return foreignError("state folder %s is a link", d)
	}

	a, err := readAccess(dir)
	switch {
	case err != nil:
		return explainOSError(err, "look at state folder", dir)
	case !isTrusted(a.owner):
		return foreignError("state folder %s belongs to %s", d, accountName(a.owner))
	case d.System():
		err = d.checkOrigin() // verifies the proof that makeNew recorded
	}
	if err != nil || len(a.others) == 0 {
		return err
	}

	// Others have access. Accept that only for a state folder in which they own nothing.
	entries, err := os.ReadDir(dir)
	if err != nil {
		return explainOSError(err, "read state folder", dir)
	}
	if !d.System() && !looksLikeStateDir(entries) {
		return fault.New(fault.Denied, "state folder %s is open to %s and holds other files", d, strings.Join(a.others, ", ")).
			Try("a new or empty folder as --state DIR")
	}

	err = walkContents(dir, func(path string, _ fs.DirEntry, a fileAccess) error {
		if !isTrusted(a.owner) {
			return fmt.Errorf("%s belongs to %s", path, accountName(a.owner))
		}
		return nil
	})
	if err != nil {
		return foreignError("state folder %s is open to others, and cannot be trusted: %w", d, err)
	}
	return nil
}

// looksLikeStateDir reports whether a folder with these entries is a node's state folder, or is
// meant to become one. warren must not change the access lists of any other folder.
func looksLikeStateDir(entries []fs.DirEntry) bool {
	has := func(names ...string) bool {
		return slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return slices.Contains(names, strings.ToLower(e.Name())) })
	}

	hasOnlyConfig := len(entries) == 1 && has("warren.yaml")
	return len(entries) == 0 || hasOnlyConfig || has("warren.lock", "node.key", "console.key")
}

// Private returns an error if other users own a folder or have access to it.
func Private(dir string) error {
	a, err := readAccess(dir)
	if err != nil {
		return explainOSError(err, "look at folder", dir)
	}
	if !isTrusted(a.owner) || len(a.others) > 0 {
		return fault.New(fault.Denied, "folder %s does not belong to this user", dir).Try("another --dir DIR").Because("foreign")
	}
	return nil
}

// Tighten removes other users' access to the folder, the given state files and their backup copies.
// It returns the names of the files that were exposed, whose contents may already have been copied.
// It returns nil if it could not remove the access.
func (d Dir) Tighten(files ...string) (exposed []string) {
	for _, path := range files {
		for _, p := range []string{path, path + PreviousSuffix} {
			if Exposed(p) != nil {
				exposed = append(exposed, filepath.Base(p))
			}
		}
	}

	anyExposed := len(exposed) > 0 || Exposed(d.resolvedPath()) != nil
	if anyExposed && d.makePrivate() != nil {
		return nil
	}
	return exposed
}

// Owns reports whether this user owns the file, or administers the machine.
func Owns(path string) bool {
	a, err := readAccess(path)
	return isElevated() || (err == nil && isOwnAccount(a.owner))
}

// Access describes the file's permissions in a few words.
func Access(path string) string {
	switch a, err := readAccess(path); {
	case err != nil:
		return "an unknown access list"
	case len(a.others) > 0:
		return "an access list that lets in " + strings.Join(a.others, ", ")
	}
	return "an access list that keeps other users out"
}

// Exposed returns an error if other users may read the file.
func Exposed(path string) error {
	if a, err := readAccess(path); err == nil && len(a.others) > 0 {
		return fault.New(fault.Denied, "others can read %s (%s)", path, strings.Join(a.others, ", ")).Try("restart the node, which closes it to them")
	}
	return nil
}

// CreateForService creates and checks a state folder that SYSTEM will use. If the folder belongs to
// an administrator's own account, ownership passes to the Administrators group.
func (d Dir) CreateForService() error {
	if err := d.Create(); err != nil || !shouldIncludeSelf(d.resolvedPath()) {
		return err
	}

	const includeSelf = false
	return d.setPrivateAccess(includeSelf)
}
