package manage

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	snapshotv1 "warren/api/warren/snapshot/v1"
	"warren/api/warren/snapshot/v1/snapshotv1connect"
	warrenv1 "warren/api/warren/v1"
	"warren/feature/snapshots/restic"
	"warren/feature/snapshots/signed"
	"warren/node/fault"
)

// lookup is the search for the backup that a request means, across a machine's plans and stores.
type lookup struct {
	Service
	key   ed25519.PrivateKey
	at    int64
	paths []string
	// rows are all rows of the machine.
	rows []*snapshotv1.Row
	// candidates are sorted, the best first.
	candidates []*candidate
}

func (s Service) newLookup(ctx context.Context, key ed25519.PrivateKey, wanted *snapshotv1.Wanted) (*lookup, error) {
	if len(wanted.GetPaths()) > signed.MaxPaths {
		return nil, fault.New(fault.Invalid, "at most %d paths can be named", signed.MaxPaths).Try("their folder")
	}
	l := &lookup{Service: s, key: key, at: wanted.GetAt()}
	for _, path := range wanted.GetPaths() {
		l.paths = append(l.paths, restic.SnapshotPath(path))
	}
	if slices.Contains(l.paths, "/") { // a permit without paths means everything
		l.paths = nil
	}

	list, err := s.List(ctx, &snapshotv1.ListRequest{Selector: []string{wanted.GetDevice()}, Plan: wanted.GetPlan(), Retired: true})
	if err != nil {
		return nil, err
	}
	l.rows = list.GetRows()
	if len(l.rows) == 0 && wanted.GetPlan() != "" {
		return nil, fault.New(fault.NotFound, "%.70s has no backup that you may see by plan %.70q", wanted.GetDevice(), wanted.GetPlan()).Try("warren snapshots --all")
	}
	rows, err := chooseRows(l.rows, wanted.GetDevice(), l.paths, l.at)
	if err != nil {
		return nil, l.offerEarlier(err, nil)
	}

	var asking sync.WaitGroup
	for _, row := range rows {
		c := &candidate{Row: row}
		l.candidates = append(l.candidates, c)
		if len(rows) > 1 {
			asking.Go(func() { c.backup, c.err = l.findBackup(ctx, row) })
		}
	}
	asking.Wait()
	slices.SortStableFunc(l.candidates, func(a, b *candidate) int { return cmp.Compare(b.rank(l.at), a.rank(l.at)) })
	return l, nil
}

// findBackup asks a row's store which backup it would restore. The store looks for the paths only in a
// partial backup or that of a removed plan, since that costs a run of restic.
func (l *lookup) findBackup(ctx context.Context, row *snapshotv1.Row) (*snapshotv1.Backup, error) {
	quickCtx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	backup, _, err := l.admit(quickCtx, row, &snapshotv1.Permit{At: l.at})
	mayLackPaths := err == nil && (backup.GetPartial() || len(row.GetPaths()) == 0)
	if mayLackPaths && len(l.paths) > 0 {
		backup, _, err = l.admit(ctx, row, &snapshotv1.Permit{At: l.at, Paths: l.paths})
	}
	return backup, err
}

// admit signs a restore, and sends it to a row's store. Without a target it is a dry run.
func (l *lookup) admit(ctx context.Context, row *snapshotv1.Row, draft *snapshotv1.Permit) (*snapshotv1.Backup, *warrenv1.Statement, error) {
	draft.Work = snapshotv1.Work_WORK_RESTORE
	store, permit, err := l.prepareCall(ctx, row, draft)
	if err != nil {
		return nil, nil, err
	}
	backup, err := store.Admit(ctx, permit)
	return backup, permit, err
}

func (l *lookup) prepareCall(ctx context.Context, row *snapshotv1.Row, draft *snapshotv1.Permit) (snapshotv1connect.StoreServiceClient, *warrenv1.Statement, error) {
	permit, err := l.signPermit(l.key, row, draft)
	if err != nil {
		return nil, nil, err
	}
	store, err := l.storeClient(ctx, row.GetStoreNode())
	return store, permit, err
}

// firstThatWorks calls use for one candidate after the other, until it succeeds.
func (l *lookup) firstThatWorks(use func(*snapshotv1.Row) error) (*candidate, error) {
	for _, c := range l.candidates {
		if c.err == nil {
			if err := l.checkAge(c); err != nil {
				return nil, err
			}
			c.err = use(c.Row)
		}
		if c.err == nil {
			return c, nil
		}
	}

	// A store that has not answered may have the files, so its error counts before "not found".
	failed := l.candidates[max(0, slices.IndexFunc(l.candidates, func(c *candidate) bool { return fault.KindOf(c.err) != fault.NotFound }))]
	return nil, l.offerEarlier(failed.err, failed.Row)
}

// checkAge refuses to fall back to a backup that is much older than one whose store has failed.
func (l *lookup) checkAge(fallback *candidate) error {
	for _, c := range l.candidates {
		newest := min(c.GetLastBackup(), cmp.Or(l.at, c.GetLastBackup()))
		if c.err != nil && fault.KindOf(c.err) != fault.NotFound && newest-fallback.backup.GetTime() > toleratedAge.Milliseconds() {
			return fault.Of(c.err).Try("again later, or --plan %s for the much older backup of %s", fallback.GetPlan(), formatTime(fallback.backup.GetTime()))
		}
	}
	return nil
}

// offerEarlier points from a backup that was not found to those of an earlier machine.
func (l *lookup) offerEarlier(err error, tried *snapshotv1.Row) error {
	if note := noteOnEarlier(l.rows, tried); note != "" && fault.KindOf(err) == fault.NotFound {
		return fault.Of(err).Try("%s", note)
	}
	return err
}

// explainChoice names the backups that may be newer than the chosen one, and those of an earlier machine.
func (l *lookup) explainChoice(chosen *candidate) string {
	notes := []string{noteOnEarlier(l.rows, chosen.Row)}
	for _, c := range l.candidates {
		if c != chosen && cmp.Or(c.backup.GetTime(), c.GetLastBackup()) > chosen.backup.GetTime() {
			notes = append(notes, fmt.Sprintf("the backup of plan %s in store %s was passed over: %s", c.GetPlan(), c.GetStore(), c.flaw()))
		}
	}
	return joinNotes(notes...)
}

func joinNotes(notes ...string) string {
	return strings.Join(slices.DeleteFunc(notes, func(note string) bool { return note == "" }), "; ")
}
