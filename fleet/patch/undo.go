package patch

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"warren/fleet/inventory"
)

// undo returns the packages that a job changed to their earlier versions. Repeating
// it changes nothing more.
func (r *run) undo(ctx context.Context) error {
	e, err := r.undoable()
	if e == nil {
		return err
	}
	now, err := r.software.Installed(ctx)
	if err != nil {
		return err
	}
	earlier, added, err := r.reversal(e, now)
	if err != nil || len(earlier)+len(added) == 0 {
		return err
	}
	if err := r.removable(added); err != nil {
		return err
	}
	r.say("Undoing job %.8s.", e.Job)
	if err := r.manager.revert(ctx, earlier, added); err != nil {
		return err
	}
	return r.verify(ctx, earlier, added)
}

// undoable is the newest run that changed packages: of the job named, else of any
// patch.apply. It may be nil without an error.
func (r *run) undoable() (*entry, error) {
	entries, err := r.journal()
	if err != nil {
		return nil, err
	}
	for _, e := range slices.Backward(entries) {
		switch {
		case r.request.job == "" && e.Action != Apply, !strings.HasPrefix(e.Job, r.request.job):
		case e.Ended.IsZero():
			return nil, fmt.Errorf("job %.8s was stopped before its changes were known: warren report changes lists them, and warren software install brings earlier versions back", e.Job)
		default:
			return &e, nil
		}
	}
	if len(entries) >= maxEntries {
		return nil, fmt.Errorf("this machine remembers only the last %d runs that changed packages: install the earlier versions with warren software install", maxEntries)
	}
	r.say("There is nothing to undo on this machine.")
	return nil, nil
}

func (r *run) reversal(e *entry, now map[string]string) (earlier, added []spec, err error) {
	for _, c := range e.Changes {
		switch {
		case now[c.Name] == c.Before:
			continue
		case c.Name == "warren":
			r.say("warren stays as it is: an older one may not read what this one has stored.")
			continue
		case e.Action == Apply && c.After == "" && inventory.KernelVersion(c.Name) != "":
			r.say("%s stays removed, unless an earlier version of another package needs it.", c.Name)
			continue
		case now[c.Name] != c.After:
			return nil, nil, fmt.Errorf("%s has changed again since job %.8s: undo the later job first, or use warren software install", c.Name, e.Job)
		}
		before := versionsOf(c.Before)
		after := versionsOf(c.After)
		for _, version := range before {
			if !slices.Contains(after, version) {
				earlier = append(earlier, spec{c.Name, version})
			}
		}
		for _, version := range after {
			switch {
			case len(before) == 0:
				added = append(added, spec{name: c.Name})
			case len(after) > 1 && !slices.Contains(before, version): // side by side, as kernels are
				added = append(added, spec{c.Name, version})
			}
		}
	}
	return earlier, added, nil
}

func unavailable(packages ...spec) error {
	return fmt.Errorf("%s can no longer be had from the machine's repositories or its cache: add a repository that has it, and try again", list(words(packages, "=")))
}
