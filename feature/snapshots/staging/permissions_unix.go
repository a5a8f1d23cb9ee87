//go:build !windows

package staging

import (
	"errors"
	"io/fs"
	"os"
	"slices"

	"warren/feature/snapshots/restic"
)

// permissions say who may use a folder.
type permissions struct {
	uid, gid uint32
	mode     fs.FileMode
	// acls are the values of accessACL and defaultACL.
	acls [2]string
}

func readPermissions(path string) (permissions, error) {
	info, err := os.Stat(path)
	if err != nil {
		return permissions{}, err
	}

	read := permissions{mode: info.Mode(), acls: [2]string{string(readAttribute(path, accessACL)), string(readAttribute(path, defaultACL))}}
	if os.Geteuid() == 0 { // any other user restores all files as their own
		read.uid = ownerOf(info)
		read.gid = groupOf(info)
	}
	return read, nil
}

func (p permissions) applyTo(path string) error {
	if os.Geteuid() == 0 {
		if err := os.Chown(path, int(p.uid), int(p.gid)); err != nil {
			return err
		}
	}
	return errors.Join(
		writeAttribute(path, accessACL, []byte(p.acls[0])), writeAttribute(path, defaultACL, []byte(p.acls[1])), os.Chmod(path, p.mode))
}

// restorePermissions gives an existing folder the owner, mode and ACLs of the backup's folder name, if
// it was asked for with overwrite. Otherwise it reports a difference. It is called before the folder is
// filled, so that nothing is exposed meanwhile, and finish afterwards.
func (p *placer) restorePermissions(name string, existing *folder) (finish func(), _ error) {
	finish = func() {}
	saved, err := readPermissions(p.tree.File(name))
	if err != nil {
		return nil, err
	}
	current, err := readPermissions(pinnedPath(existing))
	if err != nil {
		return nil, err
	}

	// A link may lead to a folder that this restore has met under its own name.
	isSettled := p.settled[existing.path] || p.wasPlaced(existing.path)
	p.settled[existing.path] = true
	isOthers := slices.ContainsFunc(existing.links, func(link Link) bool { return link.UID != current.uid })
	const othersRights = 0o077
	switch {
	case current == saved, isSettled, p.tree.Unowned[restic.ReportedPath(name)]:
		return finish, nil
	case !p.tree.Wants(name) && current.mode&^saved.mode&othersRights != 0:
		p.report.Warn("folders above the restored paths are more open than in the backup", name)
		return finish, nil
	case !p.tree.Wants(name):
		return finish, nil
	case !p.overwrite:
		p.report.Warn("these folders keep an owner or a mode that differs from the backup's, which --overwrite restores", name)
		return finish, nil
	case isOthers:
		p.report.Warn("users' links lead to folders of others, which keep their owners and modes", name)
		return finish, nil
	}

	const ownerRights = 0o700
	writable := saved
	writable.mode |= ownerRights
	if err := writable.applyTo(pinnedPath(existing)); err != nil {
		p.report.Warn(metadataWarning, name+": "+withoutPath(err).Error())
		return finish, nil
	}
	return func() { _ = os.Chmod(pinnedPath(existing), saved.mode) }, nil // it has worked a moment ago
}
