package filecopy

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"warren/session/files/acl"
)

// This file handles the modes at the target. That of an existing file or folder stays, and the default
// ACL of a folder limits a new one, unless Job.Preserve is set.

// warnOfMode warns if the mode that f keeps lets more people read it than the source's would, or
// does not let it run.
func (r *receiver) warnOfMode(f *incomingFile, source fs.FileMode) {
	kept := f.old.Mode()
	isMorePrivate := kept&^source&0o044 != 0
	isOnlyExecutable := source&0o111 != 0 && source&kept&0o111 == 0

	var difference string
	switch {
	case r.Preserve || !hasModes:
		return
	case isMorePrivate && isOnlyExecutable:
		difference = "more private and executable"
	case isMorePrivate:
		difference = "more private"
	case isOnlyExecutable:
		difference = "executable"
	default:
		return
	}

	text := fmt.Sprintf("keeps its mode %03o, although the source is %s (%03o); --preserve takes the source's mode", kept.Perm(), difference, source.Perm())
	r.reportFailure(displayPath(f.parent.dir, f.name), causeError{Warning, text})
}

// narrowMode prepares an existing file for getting the source's mode. It takes from the group and
// from others what the source does not give them, so that they never see the new content. It also
// finds out whether the user may change the mode, before anything is written.
func (r *receiver) narrowMode(f *incomingFile, source fs.FileMode) error {
	if !r.Preserve || !hasModes || f.old.Mode()&keptModes == source {
		return nil
	}

	old, err := f.openOld(os.O_RDONLY)
	if err != nil {
		return err
	}
	defer old.Close()

	err = old.Chmod(f.old.Mode() &^ (0o077 &^ source))
	if errors.Is(err, fs.ErrPermission) && !isOwnedByUser(f.old) {
		return errModeNotOurs
	}
	return ignoreIfImpossible(err)
}

// updateInPlace gives an existing file the source's time, and with Preserve its mode.
func (r *receiver) updateInPlace(f *incomingFile, source attributes) error {
	old, err := f.openOld(os.O_RDONLY)
	if err != nil {
		return ignoreIfImpossible(err)
	}
	defer old.Close()

	if r.Preserve {
		return setAttributes(f.parent.dir, f.name, old, source)
	}
	return ignoreIfImpossible(setTime(f.parent.dir, f.name, old, source.modified))
}

// warnOfFolderMode warns if an existing folder lets more people in than its source.
func (r *receiver) warnOfFolderMode(f *incomingFolder, source fs.FileMode) {
	if f.created || f.modified == nil || !hasModes {
		return
	}
	info, err := f.dir.Lstat(".")
	if err != nil || info.Mode()&^source&0o055 == 0 {
		return
	}

	advice := "--preserve takes the source's mode"
	if r.Preserve {
		advice = "only its owner can change that"
	}
	text := fmt.Sprintf("keeps its mode %03o, although the source is more private (%03o); %s", info.Mode().Perm(), source.Perm(), advice)
	r.reportFailure(filepath.Clean(f.dir.Name()), causeError{Warning, text})
}

// limitNew returns the mode for a new entry of a folder, without what its default ACL withholds.
func (r *receiver) limitNew(parent *incomingFolder, source fs.FileMode) fs.FileMode {
	if r.Preserve {
		return source
	}
	if parent.withheld == nil {
		parent.withheld = new(acl.WithheldByDefault(systemPath(parent.dir, ".")))
	}
	return source &^ *parent.withheld
}

// sourceAttributes returns those of an open source. With an ACL, the group's bits of a mode are the most
// that anybody in the ACL may do, and the copy would give that to the group.
func sourceAttributes(open *os.File, info fs.FileInfo) attributes {
	attrs := attributesOf(info)
	if groupMayMore := attrs.mode>>3&^attrs.mode&0o007 != 0; groupMayMore {
		attrs.mode &^= acl.WithheldFromGroup(open)
	}
	return attrs
}
