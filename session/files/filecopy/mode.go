package filecopy

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
)

// This file handles the mode of an existing file at the target, which stays unless Job.Preserve is
// set.

// classesWithoutRead returns all bits of the group and of others, for each that may not read.
func classesWithoutRead(mode fs.FileMode) (bits fs.FileMode) {
	if mode&0o040 == 0 {
		bits |= 0o070
	}
	if mode&0o004 == 0 {
		bits |= 0o007
	}
	return bits
}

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
