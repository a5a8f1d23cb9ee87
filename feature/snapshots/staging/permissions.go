package staging

import (
	"slices"

	"warren/feature/snapshots/restic"
)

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
	switch {
	case current == saved, isSettled, p.tree.Unowned[restic.ReportedPath(name)]:
		return finish, nil
	case !p.tree.Wants(name) && current.isMoreOpenThan(saved):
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

	finishApplying, err := saved.apply(pinnedPath(existing))
	if err != nil {
		p.report.Warn(metadataWarning, name+": "+withoutPath(err).Error())
		return finish, nil
	}
	return finishApplying, nil
}
