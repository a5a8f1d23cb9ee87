package store

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"runtime"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	snapshotv1 "warren/api/warren/snapshot/v1"
	"warren/consensus/policy"
	"warren/feature/snapshots/backend"
	"warren/feature/snapshots/member"
	"warren/feature/snapshots/signed"
	"warren/internal/retry"
	"warren/node/fault"
)

const (
	// markerFile distinguishes a store from the empty folder of a disk that is not mounted.
	markerFile = "warren-store.txt"
	markerText = "This is a backup store of warren. Each folder is a restic repository, and\n" +
		"its password.age opens with an admin's key. See docs/backups.md.\n"
	// refreshInterval is how often Run checks the stores and looks for a verification that is due.
	refreshInterval = 15 * time.Second
	// rescanInterval is how often a working store reads all its ledgers again.
	rescanInterval = 6 * time.Hour
	// firstVerificationDelay is how long a backup that was never verified waits for its verification.
	firstVerificationDelay = 10 * time.Minute
)

// Stores serves all stores on this machine, and implements StoreService.
type Stores struct {
	member *member.Member
	// uploadSlots limits the number of concurrent uploads, and so the memory that the stores use.
	uploadSlots semaphore
	// resticSlots limits the short-lived restic processes, which create a repository or list its
	// files. verificationSlots limits the concurrent verifications.
	resticSlots, verificationSlots semaphore
	// lastReported is the state of the stores when Run last reported it. Only Run uses it.
	lastReported *snapshotv1.Report
	// saveFailuresMu is held while a file in failuresFolder is written.
	saveFailuresMu sync.Mutex

	mu       sync.Mutex
	byName   map[string]*store
	sessions map[string]*session // by token
}

// store is one store on this machine. It is replaced when its document changes.
type store struct {
	signed.Store
	backend backend.Backend

	// The following are guarded by Stores.mu.

	repositories map[string]*repositoryState // by name
	// problem is the reason why the store does not work, or nil.
	problem error
	// lastScan is when all ledgers were last read. It is zero before the first scan.
	lastScan time.Time
	// newestCopy is the newest backup of a controller in this store, or nil.
	newestCopy *snapshotv1.ControllerCopy
}

// New returns the stores of a member. It starts nothing.
func New(m *member.Member) *Stores {
	return &Stores{
		member:            m,
		uploadSlots:       make(semaphore, 12),
		resticSlots:       make(semaphore, 2),
		verificationSlots: make(semaphore, 1),
		byName:            map[string]*store{},
		sessions:          map[string]*session{},
	}
}

// semaphore is a counting semaphore. The channel's capacity is its number of slots.
type semaphore chan struct{}

func (s semaphore) acquire(ctx context.Context) error {
	select {
	case s <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (s semaphore) release() { <-s }

// newBackend returns the backend for a store's document. It unseals a bucket's credentials.
func (s *Stores) newBackend(st *snapshotv1.Store) (backend.Backend, error) {
	switch {
	case runtime.GOOS != "linux":
		return nil, fault.New(fault.Invalid, "%s does not run Linux, so it cannot be a store", s.member.Self().Name).Try("another machine")
	case st.GetBucket() == "":
		return backend.HostFolder{Folder: backend.Folder(st.GetDir()), WithHostFiles: s.member.Host.Machine.WithHostFiles}, nil
	}

	credentials, err := s.member.Host.Machine.Key.Unseal(signed.CredentialsPurpose(st), st.GetCredentials())
	if err != nil {
		return nil, fault.New(fault.Invalid, "the bucket's credentials were not sealed to this machine").Try("warren snapshots stores set %s --secret-file FILE", st.GetName())
	}
	return backend.NewBucket(st.GetBucket(), st.GetRegion(), string(credentials))
}

// workingStore returns a store of this machine, and fails unless its marker file can be found. It
// records the outcome as the store's problem.
func (s *Stores) workingStore(ctx context.Context, name string) (*store, error) {
	st, err := s.storeNamed(name)
	if err != nil {
		return nil, err
	}

	if _, err = st.backend.Size(ctx, markerFile); errors.Is(err, fs.ErrNotExist) {
		err = errLostMarker(st.Store)
	} else if err != nil {
		err = st.errUnusable(err)
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	// Before the first scan, only a successful scan may clear a problem.
	if err != nil || !st.lastScan.IsZero() {
		st.problem = err
	}
	return st, err
}

func errLostMarker(st signed.Store) error {
	return fault.New(fault.Unavailable, "store %q has lost its file %s in %s", st.GetName(), markerFile, st.Location()).
		Try("mount its disk, or begin anew there with warren snapshots stores set %s --begin-anew", st.GetName())
}

// errUnusable wraps a failure of the store's disk or bucket in an error for people.
func (st *store) errUnusable(err error) error {
	return fault.New(fault.Unavailable, "store %q cannot use %s: %v", st.GetName(), st.Location(), err).Try("again after checking its disk or bucket").
		Says(fault.StoreUnusable, fmt.Sprint(err))
}

// storeNamed returns a store of this machine, without checking that it works. It sets the store up
// again if its document has changed.
func (s *Stores) storeNamed(name string) (*store, error) {
	document, ok := s.member.Documents().Store(name)
	if !ok || document.Member != s.member.Host.Machine.ID {
		return nil, fault.New(fault.Unavailable, "%s has not received store %.70q", s.member.Self().Name, name).Try("again in a moment, then warren snapshots stores")
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	old := s.byName[name]
	if old != nil && old.Version.Hash == document.Version.Hash {
		return old, nil
	}

	storage, err := s.newBackend(document.Store)
	if err != nil {
		return nil, err
	}
	st := &store{Store: document, backend: storage, repositories: map[string]*repositoryState{}}
	if old != nil && old.Location() == st.Location() { // backups and verifications may be under way
		st.repositories = old.repositories
		st.newestCopy = old.newestCopy
		st.lastScan = old.lastScan
		st.problem = old.problem
	} else {
		s.loadFailures(st)
	}
	s.byName[name] = st
	return st, nil
}

// FillReport adds to a report the state of each store that has been scanned or has a problem.
func (s *Stores) FillReport(r *snapshotv1.Report) {
	s.mu.Lock()
	defer s.mu.Unlock()

	r.Stores = map[string]*snapshotv1.StoreReport{}
	for name, st := range s.byName {
		if st.lastScan.IsZero() && st.problem == nil {
			continue
		}
		report := &snapshotv1.StoreReport{Problem: member.ErrorText(st.problem), ControllerCopy: st.newestCopy}
		for _, repositoryName := range slices.Sorted(maps.Keys(st.repositories)) {
			report.Holdings = append(report.Holdings, st.repositories[repositoryName].currentHoldingsLocked()...)
		}
		r.Stores[name] = report
	}
}

// Run reads the ledgers, keeps the passwords sealed to the admins, starts the verifications that are due
// and ends idle sessions, until ctx ends. On a machine without a store it only waits for new documents.
func (s *Stores) Run(ctx context.Context) error {
	var verifier sync.WaitGroup
	defer verifier.Wait()

	for ctx.Err() == nil {
		changed := s.member.Watch()
		s.endIdleSessions()
		active := s.refreshStores(ctx)
		if !active {
			select {
			case <-ctx.Done():
			case <-changed:
			}
			continue
		}

		s.resealPasswords(ctx)
		// Start a verification only if none is running.
		if repo, ok := s.mostOverdueRepository(time.Now()); ok && len(s.verificationSlots) == 0 {
			verifier.Go(func() {
				if _, err := repo.runVerification(ctx, false); err != nil {
					s.member.Log.Debug("a verification was put off", "err", err)
				}
			})
		}
		retry.PauseOrWake(ctx, refreshInterval, changed)
	}
	return nil
}

// refreshStores brings this machine's stores up to date with their documents and their disks, and
// reports any change to the controllers. active is false if the machine has neither a store nor a
// session.
func (s *Stores) refreshStores(ctx context.Context) (active bool) {
	var ownNames []string
	for _, document := range s.member.Documents().Stores {
		if document.Member != s.member.Host.Machine.ID {
			continue
		}
		ownNames = append(ownNames, document.GetName())
		st, err := s.storeNamed(document.GetName())
		if err != nil { // Prepare would have refused such a store when it was added
			s.member.Log.Debug("a store was not opened", "err", err)
			continue
		}
		s.refreshStore(ctx, st)
	}

	s.mu.Lock()
	maps.DeleteFunc(s.byName, func(name string, _ *store) bool { return !slices.Contains(ownNames, name) })
	active = len(ownNames) > 0 || len(s.sessions) > 0
	s.mu.Unlock()

	report := &snapshotv1.Report{}
	s.FillReport(report)
	if !proto.Equal(s.lastReported, report) && len(report.GetStores()) > 0 && ctx.Err() == nil {
		s.lastReported = report
		s.member.SyncNow(ctx)
	}
	return active
}

// refreshStore checks that a store works, and scans it if its last scan may be out of date. A bucket
// is checked only when it needs a scan, since each request costs money.
func (s *Stores) refreshStore(ctx context.Context, st *store) {
	s.mu.Lock()
	needsScan := st.problem != nil || time.Since(st.lastScan) > rescanInterval
	s.mu.Unlock()
	if !needsScan && st.GetBucket() != "" {
		return
	}

	_, err := s.workingStore(ctx, st.GetName())
	if err == nil && (needsScan || s.anyLedgerChanged(ctx, st)) {
		err = s.scanStore(ctx, st)
	}

	s.mu.Lock()
	st.problem = err
	s.mu.Unlock()
}

func (s *Stores) anyLedgerChanged(ctx context.Context, st *store) bool {
	s.mu.Lock()
	names := slices.Collect(maps.Keys(st.repositories))
	s.mu.Unlock()
	return slices.ContainsFunc(names, func(name string) bool { return s.repository(st, name).ledgerChanged(ctx) })
}

// scanStore reads all ledgers of a store, and prunes the store's backups of controllers. The
// ledgers are the only list of backups, so a store's folder can be moved to another machine.
func (s *Stores) scanStore(ctx context.Context, st *store) error {
	if folder, ok := st.backend.(backend.HostFolder); ok {
		folder.RemoveStaleUploads()
	}

	names, err := st.backend.Folders(ctx)
	if err != nil {
		return st.errUnusable(err)
	}

	// The saved passwords also name the repositories that have vanished, even if they vanished
	// while this node was down.
	passwords, _ := os.ReadDir(s.member.StatePath(passwordsFolder, st.GetName())) // the folder may not exist
	for _, file := range passwords {
		names = append(names, file.Name())
	}
	s.mu.Lock()
	names = append(names, slices.Collect(maps.Keys(st.repositories))...)
	s.mu.Unlock()
	slices.Sort(names)

	for _, name := range slices.Compact(names) {
		if _, _, ok := signed.ParseRepositoryName(name); !ok {
			continue
		}
		// A damaged ledger is reported in its repository's holdings, and does not fail the whole
		// store.
		if _, err := s.repository(st, name).loadLedger(ctx); err != nil && !errors.Is(err, errDamagedLedger) {
			return err
		}
	}

	if err := s.pruneCopies(ctx, st); err != nil {
		return st.errUnusable(err)
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	st.lastScan = time.Now()
	return nil
}

// mostOverdueRepository returns the idle repository whose verification has been due for the
// longest. ok is false if none is due.
func (s *Stores) mostOverdueRepository(now time.Time) (repo repository, ok bool) {
	documents := s.member.Documents()
	earliestDue := now

	s.mu.Lock()
	defer s.mu.Unlock()
	for _, st := range s.byName {
		for _, state := range st.repositories {
			for _, holding := range state.currentHoldingsLocked() {
				plan, known := documents.Plan(holding.GetPlan())
				if !known || plan.GetStore() != st.GetName() || st.problem != nil {
					continue
				}
				due := nextVerification(holding, plan.Plan)
				// A time from a clock that was ahead would postpone the verification, so it is due
				// at once.
				if isDatedInFuture(holding, now) {
					due = time.Time{}
				}
				if due.Before(earliestDue) && state.retryAt.Before(now) && !s.inUseLocked(state) {
					repo = repository{stores: s, store: st, repositoryState: state}
					ok = true
					earliestDue = due
				}
			}
		}
	}
	return repo, ok
}

// nextVerification returns when a plan's backups in one repository are due to be verified:
//   - soon after a backup, if they have never been verified;
//   - after a failure to read, which may be temporary: at once, then after an hour, and then less
//     and less often;
//   - within a day after any failure;
//   - otherwise at the plan's interval.
func nextVerification(holding *snapshotv1.Holding, plan *snapshotv1.Plan) time.Time {
	last := holding.GetVerification()
	interval := time.Duration(plan.GetVerifySeconds()) * time.Second
	if last.GetTried() == 0 {
		return time.UnixMilli(holding.GetLast().GetTime()).Add(min(firstVerificationDelay, interval))
	}

	if last.GetError() != "" {
		interval = min(interval, 24*time.Hour)
	}
	if failures := last.GetFailures(); failures > 0 && !last.GetDamaged() {
		// The delays are 0, 1, 3, 7, 15 and then 31 hours.
		interval = min(interval, time.Duration(1<<min(failures-1, 5)-1)*time.Hour)
	}
	return time.UnixMilli(last.GetTried()).Add(interval)
}

// isDatedInFuture reports whether the time from which nextVerification counts lies in the future.
// Such a time was recorded by a clock that was ahead.
func isDatedInFuture(holding *snapshotv1.Holding, now time.Time) bool {
	from := cmp.Or(holding.GetVerification().GetTried(), holding.GetLast().GetTime())
	return time.UnixMilli(from).Sub(now) > policy.Tolerance
}

// prepareStorage creates a new store's folder, writes its marker file, and checks that the folder
// or bucket can be listed. If an existing store has lost its marker, its disk may merely be
// unmounted, so the marker is written again only if beginAnew is set.
func (s *Stores) prepareStorage(ctx context.Context, draft *snapshotv1.Store, beginAnew bool) error {
	storage, err := s.newBackend(draft)
	if err != nil {
		return err
	}

	old, _ := s.member.Documents().Store(draft.GetName())
	samePlace := old.GetNode() == draft.GetNode() && old.Location() == draft.GetDir()+draft.GetBucket()
	if samePlace && !beginAnew {
		if _, err := storage.Size(ctx, markerFile); errors.Is(err, fs.ErrNotExist) {
			return errLostMarker(old)
		}
	}

	if folder, ok := storage.(backend.HostFolder); ok {
		err = folder.Create()
	}
	if err == nil {
		err = backend.Write(ctx, storage, markerFile, []byte(markerText))
	}
	if err == nil {
		_, err = storage.Folders(ctx)
	}
	if err != nil {
		return fault.New(fault.Invalid, "%s cannot use %s: %v", s.member.Self().Name, draft.GetDir()+draft.GetBucket(), err).Try("another folder, bucket or key").
			Says(fault.StoreUnusable, err.Error())
	}
	return nil
}
