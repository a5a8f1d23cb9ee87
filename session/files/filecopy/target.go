package filecopy

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"path"
	"strings"
)

// target is where the receiver puts top-level entries.
type target struct {
	dir folder
	// name replaces the source's own name. It is empty if the sources go inside the target.
	name string
}

// markerName names the empty file that marks a folder as an unfinished copy of the
// source. Without it, running `cp -r a b` again would start over in b/a.
func (job endpointJob) markerName() string {
	return hiddenName("", strings.Join(job.Sources, "/")+"/"+path.Base(job.Target))
}

// choosePlacement applies cp's rule: the sources go inside an existing folder, and otherwise the
// source gets the target's name. An unfinished copy of the source does not count as existing.
func (job endpointJob) choosePlacement() placement {
	if job.placement != undecided {
		return job.placement
	}
	if !isFolder(job.Target) {
		return asTarget
	}

	info, err := os.Lstat(job.Target + "/" + job.markerName())
	isUnfinishedCopy := err == nil && isOwnedByUser(info)
	if isUnfinishedCopy && job.Recursive && !job.IntoFolder {
		return asTarget
	}
	return insideTarget
}

func (job endpointJob) openTarget() (target, error) {
	dir := job.Target + "/"
	name := ""
	if job.placement != insideTarget {
		dir, name = path.Split(strings.TrimRight(job.Target, "/"))
		if !validName(name) || job.IntoFolder {
			return target{}, job.notFolderError()
		}
	}

	root, err := os.OpenRoot(cmp.Or(dir, "."))
	switch {
	case errors.Is(err, fs.ErrPermission): // it may still be writable
		return target{namedFolder(dir), name}, nil
	case err != nil:
		return target{}, err
	}
	return target{root, name}, nil
}

// notFolderError returns the error for a target that must be a folder, but is not.
func (job endpointJob) notFolderError() error {
	_, err := os.Stat(strings.TrimRight(job.Target, "/"))
	switch {
	case err == nil:
		return errNotFolder
	case errors.Is(err, fs.ErrNotExist):
		return errNoFolder
	}
	return err
}
