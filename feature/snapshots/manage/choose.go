package manage

import (
	"cmp"
	"slices"
	"strings"
	"time"

	snapshotv1 "warren/api/warren/snapshot/v1"
	"warren/feature/snapshots/restic"
	"warren/node/fault"
)

// chooseRows returns the rows of one machine that may have the wanted files, the newest first. at
// is the wanted time in Unix milliseconds, or 0 for the last backup.
//
// It prefers, in this order, rows that have a backup, that save the paths, that reach back to the
// wanted time, and that are not retired. It fails rather than guess between machines, or between
// plans that save different things.
func chooseRows(all []*snapshotv1.Row, device string, paths []string, at int64) ([]*snapshotv1.Row, error) {
	usable := filterRows(all, isUsable)
	if len(usable) == 0 {
		if misplaced := filterRows(all, (*snapshotv1.Row).GetMisplaced); len(misplaced) > 0 {
			return nil, fault.New(fault.Denied, "%s", misplaced[0].GetReason())
		}
		return nil, fault.New(fault.NotFound, "%.70s has no backup that you may see", device).Try("warren snapshots --all")
	}

	rows := usable
	// prefer narrows rows to the matching ones, unless none matches.
	prefer := func(matches func(*snapshotv1.Row) bool) {
		if matching := filterRows(rows, matches); len(matching) > 0 {
			rows = matching
		}
	}
	prefer(func(row *snapshotv1.Row) bool { return row.GetLastBackup() != 0 })
	prefer(func(row *snapshotv1.Row) bool { return savesAllOf(row, paths) })
	prefer(func(row *snapshotv1.Row) bool { return savesAnyOf(row, paths) })
	prefer(func(row *snapshotv1.Row) bool { return row.GetFirstBackup() <= at })
	prefer(func(row *snapshotv1.Row) bool { return !row.GetRetired() })
	slices.SortStableFunc(rows, func(a, b *snapshotv1.Row) int { return cmp.Compare(b.GetLastBackup(), a.GetLastBackup()) })

	// The remaining rows must belong to one machine. Each must save the same paths as the newest
	// row, or else all the wanted paths.
	newest := rows[0]
	for _, row := range rows {
		switch {
		case ownerOf(row) != ownerOf(newest):
			return nil, fault.New(fault.Invalid, "%.70q stands for several machines", device).Try("one of them, such as %s", row.GetNode())
		case !savesSamePaths(row, newest) && !savesAllOf(row, paths):
			return nil, fault.New(fault.Invalid, "%s has several plans", row.GetDevice()).Try("%s", planFlags(rows))
		}
	}

	// Add the retired rows that may have the newest backup up to the wanted time, or that may have
	// paths which the chosen plan does not save. The paths of a removed plan are unknown, so only
	// its store can tell whether it has the files.
	isRetiredCandidate := func(row *snapshotv1.Row) bool {
		if !row.GetRetired() || slices.Contains(rows, row) || row.GetRepository() != newest.GetRepository() {
			return false
		}
		mayHaveFiles := savesSamePaths(row, newest) || savesAllOf(row, paths) || (len(paths) > 0 && len(row.GetPaths()) == 0)
		mayBeNewest := row.GetFirstBackup() <= at || (at == 0 && row.GetLastBackup() > newest.GetLastBackup())
		return mayHaveFiles && (mayBeNewest || (len(paths) > 0 && !savesAnyOf(newest, paths)))
	}
	return slices.Concat(rows, filterRows(usable, isRetiredCandidate)), nil
}

// planFlags returns a hint that offers a --plan flag for each plan of the rows.
func planFlags(rows []*snapshotv1.Row) string {
	var flags []string
	for _, row := range rows {
		if flag := "--plan " + row.GetPlan(); !slices.Contains(flags, flag) {
			flags = append(flags, flag)
		}
	}
	return strings.Join(flags, ", or ")
}

// isUsable reports whether warren may choose a row's backups automatically. It may not if they
// belong to an earlier machine that merely had the same name, or lie in another customer's store.
func isUsable(row *snapshotv1.Row) bool {
	return row.GetStore() != "" && !row.GetNamesake() && !row.GetMisplaced()
}

func filterRows(rows []*snapshotv1.Row, keep func(*snapshotv1.Row) bool) []*snapshotv1.Row {
	return slices.DeleteFunc(slices.Clone(rows), func(row *snapshotv1.Row) bool { return !keep(row) })
}

func savesSamePaths(a, b *snapshotv1.Row) bool {
	return a.GetPlan() == b.GetPlan() || (savesAllOf(a, b.GetPaths()) && savesAllOf(b, a.GetPaths()))
}

// savesAllOf reports whether the row's plan saves each of the paths completely. It is false if
// paths is empty.
func savesAllOf(row *snapshotv1.Row, paths []string) bool {
	return len(paths) > 0 && !slices.ContainsFunc(paths, func(path string) bool { return !isBelowAny(path, row.GetPaths()) })
}

// savesAnyOf reports whether the row's plan saves at least a part of one of the paths.
func savesAnyOf(row *snapshotv1.Row, paths []string) bool {
	return slices.ContainsFunc(paths, func(path string) bool { return isBelowAny(path, row.GetPaths()) }) ||
		slices.ContainsFunc(row.GetPaths(), func(saved string) bool { return isBelowAny(saved, paths) })
}

func isBelowAny(path string, folders []string) bool {
	return slices.ContainsFunc(folders, func(folder string) bool {
		return restic.Contains(restic.SnapshotPath(folder), restic.SnapshotPath(path))
	})
}

// maxFallbackAge is how much older than a flawed backup another one may be, for warren to choose it
// instead.
const maxFallbackAge = 31 * 24 * time.Hour

// candidate is a row whose backup a request may use.
type candidate struct {
	*snapshotv1.Row
	// backup is the row's last backup up to the wanted time. It is nil if the store was not asked,
	// or has failed.
	backup *snapshotv1.Backup
	err    error
}

// describeFlaw returns the reason to prefer another candidate, or "" if there is none.
func (c *candidate) describeFlaw() string {
	switch {
	case c.err != nil:
		return fault.Of(c.err).Message
	case c.GetDamaged():
		return "it is damaged"
	case c.GetUnreadable():
		return "it could not be read lately"
	case c.backup.GetPartial() && !c.backup.GetHasWantedFiles():
		return "it is partial"
	// Only the row of a removed plan has no paths.
	case len(c.GetPaths()) == 0 && !c.backup.GetHasWantedFiles():
		return "that plan was removed, and may have saved other files"
	}
	return ""
}

// score is higher for a better candidate. It is the time of the backup, less maxFallbackAge if the
// backup has a flaw. So a flawed backup loses to a sound one, unless the sound one is much older.
// There is no penalty if the wanted time, at, names exactly this backup.
func (c *candidate) score(at int64) int64 {
	arrived := c.backup.GetTime()
	isNamed := at != 0 && at-arrived < time.Second.Milliseconds()
	if c.describeFlaw() != "" && !isNamed {
		return arrived - maxFallbackAge.Milliseconds()
	}
	return arrived
}
