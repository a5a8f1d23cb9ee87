package patch

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"warren/fleet/inventory"
)

// undoJob is the action patch.undo on Linux. It returns the packages that a job has changed to
// their earlier versions. Repeating it changes nothing more.
func (r *run) undoJob(ctx context.Context) error {
	e, err := r.findEntryToUndo()
	if e == nil {
		return err
	}

	installed, err := r.software.Installed(ctx)
	if err != nil {
		return err
	}
	earlier, added, err := r.planUndo(e, installed)
	if err != nil || len(earlier)+len(added) == 0 {
		return err
	}
	if err := r.checkRemovable(added); err != nil {
		return err
	}

	r.printLine("Undoing job %.8s.", e.Job)
	if err := r.manager.revertPackages(ctx, earlier, added); err != nil {
		return err
	}
	return r.verifyResult(ctx, earlier, added)
}

// findEntryToUndo returns the newest journal entry of the job that the request names. If the
// request names no job, it returns the newest entry of any patch.apply. Both results are nil if
// there is nothing to undo.
func (r *run) findEntryToUndo() (*journalEntry, error) {
	entries, err := r.readJournal()
	if err != nil {
		return nil, err
	}

	for _, e := range slices.Backward(entries) {
		// Skip the entries of other jobs and, if no job is named, those of other actions.
		switch {
		case r.request.jobPrefix == "" && e.Action != Apply, !strings.HasPrefix(e.Job, r.request.jobPrefix):
		case e.Ended.IsZero():
			return nil, fmt.Errorf("job %.8s was stopped before its changes were known: warren report changes lists them, and warren software install brings earlier versions back", e.Job)
		default:
			return &e, nil
		}
	}

	// If the journal is full, the wanted entry may have been dropped from it.
	if len(entries) >= maxEntries {
		return nil, fmt.Errorf("this machine remembers only the last %d runs that changed packages: install the earlier versions with warren software install", maxEntries)
	}
	r.printLine("There is nothing to undo on this machine.")
	return nil, nil
}

// planUndo returns the earlier versions to install, and the added packages to remove, in order to
// reverse the changes of e. installed maps the names of packages to their current versions.
func (r *run) planUndo(e *journalEntry, installed map[string]string) (earlier, added []packageSpec, err error) {
	for _, c := range e.Changes {
		// Skip a package that is already as it was, warren itself, and an old kernel that
		// patch.apply has removed.
		switch {
		case installed[c.Name] == c.Before:
			continue
		case c.Name == "warren":
			r.printLine("warren stays as it is: an older one may not read what this one has stored.")
			continue
		case e.Action == Apply && c.After == "" && inventory.KernelVersion(c.Name) != "":
			r.printLine("%s stays removed, unless an earlier version of another package needs it.", c.Name)
			continue
		case installed[c.Name] != c.After:
			return nil, nil, fmt.Errorf("%s has changed again since job %.8s: undo the later job first, or use warren software install", c.Name, e.Job)
		}

		before := splitVersions(c.Before)
		after := splitVersions(c.After)
		for _, version := range before {
			if !slices.Contains(after, version) {
				earlier = append(earlier, packageSpec{c.Name, version})
			}
		}
		for _, version := range after {
			switch {
			case len(before) == 0:
				added = append(added, packageSpec{name: c.Name})
			case len(after) > 1 && !slices.Contains(before, version):
				// Several versions are installed side by side, as kernels are.
				added = append(added, packageSpec{c.Name, version})
			}
		}
	}
	return earlier, added, nil
}

func unavailableError(packages ...packageSpec) error {
	return fmt.Errorf("%s can no longer be had from the machine's repositories or its cache: add a repository that has it, and try again", shortList(formatSpecs(packages, "=")))
}
