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

// chooseRows returns those of a machine's rows that may have the wanted files, the newest first. In this
// order, it prefers rows that have a backup, cover the paths, reach back to the time at, and are not
// retired. It fails rather than guess between machines, or between plans that save different things.
func chooseRows(all []*snapshotv1.Row, device string, paths []string, at int64) ([]*snapshotv1.Row, error) {
	usable := filterRows(all, isUsable)
	if len(usable) == 0 {
		if misplaced := filterRows(all, (*snapshotv1.Row).GetMisplaced); len(misplaced) > 0 {
			return nil, fault.New(fault.Denied, "%s", misplaced[0].GetReason())
		}
		return nil, fault.New(fault.NotFound, "%.70s has no backup that you may see", device).Try("warren snapshots --all")
	}

	rows := usable
	keepIfAny := func(matches func(*snapshotv1.Row) bool) {
		if matching := filterRows(rows, matches); len(matching) > 0 {
			rows = matching
		}
	}
	keepIfAny(func(row *snapshotv1.Row) bool { return row.GetLastBackup() != 0 })
	keepIfAny(func(row *snapshotv1.Row) bool { return covers(row, paths) })
	keepIfAny(func(row *snapshotv1.Row) bool { return touches(row, paths) })
	keepIfAny(func(row *snapshotv1.Row) bool { return row.GetFirstBackup() <= at })
	keepIfAny(func(row *snapshotv1.Row) bool { return !row.GetRetired() })
	slices.SortStableFunc(rows, func(a, b *snapshotv1.Row) int { return cmp.Compare(b.GetLastBackup(), a.GetLastBackup()) })

	newest := rows[0]
	for _, row := range rows {
		switch {
		case ownerOf(row) != ownerOf(newest):
			return nil, fault.New(fault.Invalid, "%.70q stands for several machines", device).Try("one of them, such as %s", row.GetNode())
		case !savesTheSame(row, newest) && !covers(row, paths):
			return nil, fault.New(fault.Invalid, "%s has several plans", row.GetDevice()).Try("%s", planFlags(rows))
		}
	}

	// Retired backups compete if they may be the newest up to the time, or if no plan saves the paths.
	// The paths of a removed plan are unknown, so its store has to be asked.
	competes := func(row *snapshotv1.Row) bool {
		if !row.GetRetired() || slices.Contains(rows, row) || row.GetRepository() != newest.GetRepository() {
			return false
		}
		mayHaveFiles := savesTheSame(row, newest) || covers(row, paths) || (len(paths) > 0 && len(row.GetPaths()) == 0)
		mayBeNewest := row.GetFirstBackup() <= at || (at == 0 && row.GetLastBackup() > newest.GetLastBackup())
		return mayHaveFiles && (mayBeNewest || (len(paths) > 0 && !touches(newest, paths)))
	}
	return slices.Concat(rows, filterRows(usable, competes)), nil
}

func planFlags(rows []*snapshotv1.Row) string {
	var flags []string
	for _, row := range rows {
		if flag := "--plan " + row.GetPlan(); !slices.Contains(flags, flag) {
			flags = append(flags, flag)
		}
	}
	return strings.Join(flags, ", or ")
}

// isUsable reports whether warren may take a row's backups without being told to.
func isUsable(row *snapshotv1.Row) bool {
	return row.GetStore() != "" && !row.GetNamesake() && !row.GetMisplaced()
}

func filterRows(rows []*snapshotv1.Row, keep func(*snapshotv1.Row) bool) []*snapshotv1.Row {
	return slices.DeleteFunc(slices.Clone(rows), func(row *snapshotv1.Row) bool { return !keep(row) })
}

func savesTheSame(a, b *snapshotv1.Row) bool {
	return a.GetPlan() == b.GetPlan() || (covers(a, b.GetPaths()) && covers(b, a.GetPaths()))
}

// covers reports whether there are paths, and each is or lies below a path that the row's plan saves.
func covers(row *snapshotv1.Row, paths []string) bool {
	return len(paths) > 0 && !slices.ContainsFunc(paths, func(path string) bool { return !isBelowAny(path, row.GetPaths()) })
}

// touches reports whether the row's plan saves anything of the paths.
func touches(row *snapshotv1.Row, paths []string) bool {
	return slices.ContainsFunc(paths, func(path string) bool { return isBelowAny(path, row.GetPaths()) }) ||
		slices.ContainsFunc(row.GetPaths(), func(saved string) bool { return isBelowAny(saved, paths) })
}

func isBelowAny(path string, folders []string) bool {
	return slices.ContainsFunc(folders, func(folder string) bool {
		return restic.Contains(restic.SnapshotPath(folder), restic.SnapshotPath(path))
	})
}

// toleratedAge is how much older a backup may be that warren takes in place of a flawed one.
const toleratedAge = 31 * 24 * time.Hour

// candidate is a row whose backup a request may use.
type candidate struct {
	*snapshotv1.Row
	// backup is the row's last one up to the wanted time. It is nil if the store was not asked, or has failed.
	backup *snapshotv1.Backup
	err    error
}

// flaw says why another copy would be better, or is empty.
func (c *candidate) flaw() string {
	switch {
	case c.err != nil:
		return fault.Of(c.err).Message
	case c.GetDamaged():
		return "it is damaged"
	case c.GetUnreadable():
		return "it could not be read lately"
	case c.backup.GetPartial() && !c.backup.GetHasWantedFiles():
		return "it is partial"
	case len(c.GetPaths()) == 0 && !c.backup.GetHasWantedFiles():
		return "that plan was removed, and may have saved other files"
	}
	return ""
}

// rank is higher for the better candidate. A backup with a flaw gives way to a sound one, unless that is
// much older, or the time at names this very backup.
func (c *candidate) rank(at int64) int64 {
	arrived := c.backup.GetTime()
	isNamed := at != 0 && at-arrived < time.Second.Milliseconds()
	if c.flaw() != "" && !isNamed {
		return arrived - toleratedAge.Milliseconds()
	}
	return arrived
}
