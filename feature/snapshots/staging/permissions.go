package staging

import (
	"slices"

	"warren/feature/snapshots/restic"
)

// restorePermissions gives an existing folder the owner, mode and ACLs of the staged folder name.
// It does so only if the restore overwrites files and has asked for that folder. Otherwise it at
// most warns of the difference.
//
// The caller calls restorePermissions before it fills the folder, so that no file is exposed
// meanwhile, and calls finish afterwards.
func (p *placer) restorePermissions(name string, existing *folder) (finish func(), _ error) {
	finish = func() {}
	saved, err := readPermissions(p.tree.StagedPath(name))
	if err != nil {
		return nil, err
	}
	current, err := readPermissions(pinnedPath(existing))
	if err != nil {
		return nil, err
	}

	// Through a link, the restore may reach a folder that it has already handled under the folder's
	// own name.
	alreadyHandled := p.permissionsHandled[existing.path] || p.wasPlaced(existing.path)
	p.permissionsHandled[existing.path] = true
	linkOwnerDiffers := slices.ContainsFunc(existing.userLinks, func(link Link) bool { return link.UID != current.uid })

	switch {
	// There is nothing to change, or the staged folder lacks its saved owner and so is no model.
	case current == saved, alreadyHandled, p.tree.ChownFailed[restic.ReportedPath(name)]:
		return finish, nil
	// A folder that is only on the way to a wanted path keeps its permissions.
	case !p.tree.Wants(name) && current.isMoreOpenThan(saved):
		p.report.Warn("folders above the restored paths are more open than in the backup", name)
		return finish, nil
	case !p.tree.Wants(name):
		return finish, nil
	case !p.overwrite:
		p.report.Warn("these folders keep an owner or a mode that differs from the backup's, which --overwrite restores", name)
		return finish, nil
	// A user's link must not cause changes to a folder that somebody else owns.
	case linkOwnerDiffers:
		p.report.Warn("users' links lead to folders of others, which keep their owners and modes", name)
		return finish, nil
	}

	finishApplying, err := saved.applyTo(pinnedPath(existing))
	if err != nil {
		p.report.Warn(metadataWarning, name+": "+withoutPath(err).Error())
		return finish, nil
	}
	return finishApplying, nil
}
