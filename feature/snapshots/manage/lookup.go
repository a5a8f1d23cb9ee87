package manage

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"fmt"
	"slices"
	"strconv"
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

// lookup is the search for the backup that a browse or restore request refers to, across a
// machine's plans and stores.
type lookup struct {
	Service
	// key is the caller's key, which signs the permits.
	key ed25519.PrivateKey
	// at is the wanted time in Unix milliseconds, or 0 for the last backup.
	at int64
	// paths are the wanted paths, or nil for everything.
	paths []string
	// rows are all rows of the machine.
	rows []*snapshotv1.Row
	// candidates are the rows that may have the wanted files, the best first.
	candidates []*candidate
}

// newLookup finds and ranks the candidates for a request. If there are several, it asks their
// stores in parallel which backup each would use.
func (s Service) newLookup(ctx context.Context, key ed25519.PrivateKey, wanted *snapshotv1.Wanted) (*lookup, error) {
	if len(wanted.GetPaths()) > signed.MaxPaths {
		return nil, fault.New(fault.Invalid, "at most %d paths can be named", signed.MaxPaths).Try("their folder").Says(fault.TooMany, strconv.Itoa(signed.MaxPaths))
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
		return nil, fault.New(fault.NotFound, "%.70s has no backup that you may see by plan %.70q", wanted.GetDevice(), wanted.GetPlan()).Try("warren snapshots --all").
			Says(fault.NoBackup)
	}

	rows, err := chooseRows(l.rows, wanted.GetDevice(), l.paths, l.at)
	if err != nil {
		return nil, l.suggestEarlierMachine(err, nil)
	}

	var queries sync.WaitGroup
	for _, row := range rows {
		c := &candidate{Row: row}
		l.candidates = append(l.candidates, c)
		if len(rows) > 1 {
			queries.Go(func() { c.backup, c.err = l.findBackup(ctx, row) })
		}
	}
	queries.Wait()
	slices.SortStableFunc(l.candidates, func(a, b *candidate) int { return cmp.Compare(b.score(l.at), a.score(l.at)) })
	return l, nil
}

// findBackup asks a row's store which backup it would restore. Checking that the backup has the
// wanted paths costs the store a run of restic, so findBackup requests that only for a partial
// backup or a backup of a removed plan.
func (l *lookup) findBackup(ctx context.Context, row *snapshotv1.Row) (*snapshotv1.Backup, error) {
	quickCtx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	backup, _, err := l.requestAdmission(quickCtx, row, &snapshotv1.Permit{At: l.at})

	mayLackPaths := err == nil && (backup.GetPartial() || len(row.GetPaths()) == 0)
	if mayLackPaths && len(l.paths) > 0 {
		backup, _, err = l.requestAdmission(ctx, row, &snapshotv1.Permit{At: l.at, Paths: l.paths})
	}
	return backup, err
}

// requestAdmission signs draft as a restore permit, and sends it to the row's store. It returns the
// backup that the store has found, and the signed permit. A draft without a target is a dry run.
func (l *lookup) requestAdmission(ctx context.Context, row *snapshotv1.Row, draft *snapshotv1.Permit) (*snapshotv1.Backup, *warrenv1.Statement, error) {
	draft.Work = snapshotv1.Work_WORK_RESTORE
	store, permit, err := l.prepareCall(ctx, row, draft)
	if err != nil {
		return nil, nil, err
	}
	backup, err := store.Admit(ctx, permit)
	return backup, permit, err
}

// prepareCall returns a client for the row's store, and the signed permit to send to it.
func (l *lookup) prepareCall(ctx context.Context, row *snapshotv1.Row, draft *snapshotv1.Permit) (snapshotv1connect.StoreServiceClient, *warrenv1.Statement, error) {
	permit, err := l.signPermit(l.key, row, draft)
	if err != nil {
		return nil, nil, err
	}
	store, err := l.storeClient(ctx, row.GetStoreNode())
	return store, permit, err
}

// tryCandidates calls try for each candidate in turn, and returns the first for which it succeeds.
func (l *lookup) tryCandidates(try func(*snapshotv1.Row) error) (*candidate, error) {
	for _, c := range l.candidates {
		if c.err == nil {
			if err := l.checkFallbackAge(c); err != nil {
				return nil, err
			}
			c.err = try(c.Row)
		}
		if c.err == nil {
			return c, nil
		}
	}

	// A store that has not answered may have the files, so report its error rather than "not
	// found".
	failed := l.candidates[max(0, slices.IndexFunc(l.candidates, func(c *candidate) bool { return fault.KindOf(c.err) != fault.NotFound }))]
	return nil, l.suggestEarlierMachine(failed.err, failed.Row)
}

// checkFallbackAge refuses to fall back to a backup that is much older than the backup of a
// candidate whose store has failed.
func (l *lookup) checkFallbackAge(fallback *candidate) error {
	for _, c := range l.candidates {
		// newest is the latest time that this candidate's wanted backup could have.
		newest := min(c.GetLastBackup(), cmp.Or(l.at, c.GetLastBackup()))
		if c.err != nil && fault.KindOf(c.err) != fault.NotFound && newest-fallback.backup.GetTime() > maxFallbackAge.Milliseconds() {
			return fault.Of(c.err).Try("again later, or --plan %s for the much older backup of %s", fallback.GetPlan(), formatTime(fallback.backup.GetTime()))
		}
	}
	return nil
}

// suggestEarlierMachine adds a hint to a "not found" error if an earlier machine has backups (see
// earlierMachineNote). tried is the row that has failed, or nil.
func (l *lookup) suggestEarlierMachine(err error, tried *snapshotv1.Row) error {
	if note := earlierMachineNote(l.rows, tried); note != "" && fault.KindOf(err) == fault.NotFound {
		return fault.Of(err).Try("%s", note)
	}
	return err
}

// explainChoice returns a note for the user about the backups that were not chosen: those that may
// be newer than the chosen one, and those of an earlier machine.
func (l *lookup) explainChoice(chosen *candidate) string {
	notes := []string{earlierMachineNote(l.rows, chosen.Row)}
	for _, c := range l.candidates {
		if c != chosen && cmp.Or(c.backup.GetTime(), c.GetLastBackup()) > chosen.backup.GetTime() {
			notes = append(notes, fmt.Sprintf("the backup of plan %s in store %s was passed over: %s", c.GetPlan(), c.GetStore(), c.describeFlaw()))
		}
	}
	return joinNotes(notes...)
}

func joinNotes(notes ...string) string {
	return strings.Join(slices.DeleteFunc(notes, func(note string) bool { return note == "" }), "; ")
}
