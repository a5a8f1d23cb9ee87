package filecopy

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"path"
	"strings"
)

// target is where top-level entries go.
type target struct {
	dir folder
	// name replaces the source's own; it is empty for insideTarget.
	name string
}

// markerName is the empty file that marks a folder as an unfinished copy of the
// source. Without it, running `cp -r a b` again would start over in b/a.
func (o order) markerName() string {
	return hiddenName("", strings.Join(o.Sources, "/")+"/"+path.Base(o.Target))
}

// place applies cp's rule: an existing folder receives the sources.
func (o order) place() placement {
	if o.placement != undecided {
		return o.placement
	}
	if !isFolder(o.Target) {
		return asTarget
	}
	if info, err := os.Lstat(o.Target + "/" + o.markerName()); err == nil && isOwn(info) && o.Recursive && !o.IntoFolder {
		return asTarget
	}
	return insideTarget
}

func (o order) openTarget() (target, error) {
	dir := o.Target + "/"
	name := ""
	if o.placement != insideTarget {
		dir, name = path.Split(strings.TrimRight(o.Target, "/"))
		if !validName(name) || o.IntoFolder {
			return target{}, o.whyNoFolder()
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

// whyNoFolder explains a target that would have to be a folder.
func (o order) whyNoFolder() error {
	_, err := os.Stat(strings.TrimRight(o.Target, "/"))
	switch {
	case err == nil:
		return errNotFolder
	case errors.Is(err, fs.ErrNotExist):
		return errNoFolder
	}
	return err
}
