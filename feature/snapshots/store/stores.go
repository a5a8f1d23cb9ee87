package store

import (
	"context"
	"errors"
	"io/fs"
	"maps"
	"os"
	"runtime"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	snapshotv1 "warren/api/warren/snapshot/v1"
	"warren/feature/snapshots/member"
	"warren/feature/snapshots/shelf"
	"warren/feature/snapshots/signed"
	"warren/internal/retry"
	"warren/node/fault"
)

const (
	// markerFile tells a store from the empty folder of a disk that is not mounted.
	markerFile = "warren-store.txt"
	markerText = "This is a backup store of warren. Each folder is a restic repository, and\n" +
		"its password.age opens with an admin's key. See docs/backups.md.\n"
	// lookEvery is how often a store looks for work, and rescanEvery how often it reads all ledgers.
	lookEvery, rescanEvery = 15 * time.Second, 6 * time.Hour
	// settle is how long a repository's first backup waits for its verification.
	settle = 10 * time.Minute
)

// Stores are those on one member.
type Stores struct {
	member *member.Member
	// uploads bounds the files that are being received, and with them the memory of a store.
	// restics bounds the short runs of restic, and verifying the long ones.
	uploads, restics, verifying slots
	// looked is what Run has last told the controllers.
	looked *snapshotv1.Report

	mu       sync.Mutex
	open     map[string]*store // by name
	sessions map[string]*session
}

// store is one of them.
type store struct {
	signed.Store
	shelf shelf.Shelf

	// The following are guarded by Stores.mu.
	repositories map[string]*repository
	problem      error
	scanned      time.Time
	newestCopy   *snapshotv1.ControllerCopy
}

// New starts nothing.
func New(m *member.Member) *Stores {
	return &Stores{
		member: m, uploads: make(slots, 12), restics: make(slots, 2), verifying: make(slots, 1),
		open: map[string]*store{}, sessions: map[string]*session{},
	}
}

// slots is a semaphore.
type slots chan struct{}

func (s slots) take(ctx context.Context) error {
	select {
	case s <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (s slots) give() { <-s }

func (s *Stores) shelfOf(st *snapshotv1.Store) (shelf.Shelf, error) {
	switch {
	case runtime.GOOS != "linux":
		return nil, fault.New(fault.Invalid, "%s does not run Linux, so it cannot be a store", s.member.Self().Name).Try("another machine")
	case st.GetBucket() == "":
		return shelf.Folder(st.GetDir()), nil
	}
	credentials, err := s.member.Host.Machine.Key.Unseal(signed.CredentialsPurpose(st), st.GetCredentials())
	if err != nil {
		return nil, fault.New(fault.Invalid, "the bucket's credentials were not sealed to this machine").Try("warren snapshots stores set %s --secret-file FILE", st.GetName())
	}
	return shelf.NewBucket(st.GetBucket(), st.GetRegion(), string(credentials))
}

// find gives a store of this machine, if it works.
func (s *Stores) find(ctx context.Context, name string) (*store, error) {
	st, err := s.named(name)
	if err != nil {
		return nil, err
	}
	if _, err = st.shelf.Size(ctx, markerFile); errors.Is(err, fs.ErrNotExist) {
		err = fault.New(fault.Unavailable, "store %q has lost its file %s in %s", name, markerFile, st.Location()).
			Try("mount its disk, or begin anew there with warren snapshots stores set %s", name)
	} else if err != nil {
		err = st.unusable(err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if err != nil || !st.scanned.IsZero() {
		st.problem = err
	}
	return st, err
}

func (st *store) unusable(err error) error {
	return fault.New(fault.Unavailable, "store %q cannot use %s: %v", st.GetName(), st.Location(), err).Try("again after checking its disk or bucket")
}

func (s *Stores) named(name string) (*store, error) {
	current, ok := s.member.Set().Store(name)
	if !ok || current.Member != s.member.Host.Machine.ID {
		return nil, fault.New(fault.Unavailable, "%s has not received store %.70q", s.member.Self().Name, name).Try("again in a moment, then warren snapshots stores")
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	old := s.open[name]
	if old != nil && old.Version.Hash == current.Version.Hash {
		return old, nil
	}
	files, err := s.shelfOf(current.Store)
	if err != nil {
		return nil, err
	}
	st := &store{Store: current, shelf: files, repositories: map[string]*repository{}}
	if old != nil && old.Location() == st.Location() { // backups and verifications may be under way
		st.repositories = old.repositories
		st.newestCopy = old.newestCopy
		st.scanned = old.scanned
	}
	s.open[name] = st
	return st, nil
}

// Fill adds the stores that have read their ledgers, or know why they cannot.
func (s *Stores) Fill(r *snapshotv1.Report) {
	s.mu.Lock()
	defer s.mu.Unlock()
	r.Stores = map[string]*snapshotv1.StoreReport{}
	for name, st := range s.open {
		if st.scanned.IsZero() && st.problem == nil {
			continue
		}
		report := &snapshotv1.StoreReport{Problem: member.Reason(st.problem), ControllerCopy: st.newestCopy}
		for _, repository := range slices.Sorted(maps.Keys(st.repositories)) {
			report.Holdings = append(report.Holdings, st.repositories[repository].holdings...)
		}
		r.Stores[name] = report
	}
}

// Run reads the ledgers, verifies what is due and ends idle sessions, until ctx ends.
func (s *Stores) Run(ctx context.Context) error {
	var verifier sync.WaitGroup
	defer verifier.Wait()
	for ctx.Err() == nil {
		changed := s.member.Watch()
		s.expire()
		if !s.look(ctx) {
			select {
			case <-ctx.Done():
			case <-changed:
			}
			continue
		}
		if next, ok := s.due(time.Now()); ok && len(s.verifying) == 0 {
			verifier.Go(func() {
				if _, err := s.verify(ctx, next, false); err != nil {
					s.member.Log.Debug("a verification was put off", "err", err)
				}
			})
		}
		retry.PauseOrWake(ctx, lookEvery, changed)
	}
	return nil
}

// look brings the stores up to date, and tells whether there is anything to look after.
func (s *Stores) look(ctx context.Context) bool {
	var own []string
	for _, current := range s.member.Set().Stores {
		if current.Member != s.member.Host.Machine.ID {
			continue
		}
		own = append(own, current.GetName())
		st, err := s.named(current.GetName())
		if err != nil { // Prepare has refused this when the store was added
			s.member.Log.Debug("a store was not opened", "err", err)
			continue
		}
		s.mu.Lock()
		// Each look at a bucket is a request that costs money.
		stale, cheap := st.problem != nil || time.Since(st.scanned) > rescanEvery, st.GetBucket() == ""
		s.mu.Unlock()
		if stale || cheap {
			if _, err = s.find(ctx, st.GetName()); err == nil && (stale || s.repositoryMoved(ctx, st)) {
				err = s.scan(ctx, st)
			}
			s.mu.Lock()
			st.problem = err
			s.mu.Unlock()
		}
	}
	s.mu.Lock()
	maps.DeleteFunc(s.open, func(name string, _ *store) bool { return !slices.Contains(own, name) })
	busy := len(own)+len(s.sessions) > 0
	s.mu.Unlock()
	now := &snapshotv1.Report{}
	s.Fill(now)
	if !proto.Equal(s.looked, now) && len(now.GetStores()) > 0 && ctx.Err() == nil {
		s.looked = now
		s.member.Publish(ctx)
	}
	return busy
}

// repositoryMoved tells whether somebody has moved a repository away, or put it back.
func (s *Stores) repositoryMoved(ctx context.Context, st *store) bool {
	wasThere := map[string]bool{}
	s.mu.Lock()
	for name, r := range st.repositories {
		if len(r.holdings) > 0 {
			wasThere[name] = !r.holdings[0].GetVanished()
		}
	}
	s.mu.Unlock()
	for name, was := range wasThere {
		_, err := st.shelf.Size(ctx, name+"/"+ledgerFile)
		if is := err == nil; is != was {
			return true
		}
	}
	return false
}

// scan reads all ledgers, which are a store's only list of backups, so that its folder can be moved.
func (s *Stores) scan(ctx context.Context, st *store) error {
	if folder, ok := st.shelf.(shelf.Folder); ok {
		folder.Tidy()
	}
	names, err := st.shelf.Folders(ctx)
	if err != nil {
		return st.unusable(err)
	}
	// A repository may have vanished, also while this node was not running.
	passwords, _ := os.ReadDir(s.member.Path(passwordsFolder, st.GetName())) // there may be none
	for _, file := range passwords {
		names = append(names, file.Name())
	}
	s.mu.Lock()
	names = append(names, slices.Collect(maps.Keys(st.repositories))...)
	s.mu.Unlock()
	for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
		if _, _, ok := signed.Owner(name); ok {
			if _, err := s.place(st, name).edit(ctx, nil); err != nil && !errors.Is(err, errLedger) {
				return err
			}
		}
	}
	if err := s.sortCopies(ctx, st); err != nil {
		return st.unusable(err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	st.scanned = time.Now()
	return nil
}

// due finds the repository that has waited longest for its verification.
func (s *Stores) due(now time.Time) (next place, ok bool) {
	set, earliest := s.member.Set(), now
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, st := range s.open {
		for _, r := range st.repositories {
			for _, h := range r.holdings {
				p, known := set.Plan(h.GetPlan())
				if !known || p.GetStore() != st.GetName() || st.problem != nil {
					continue
				}
				if at := nextVerification(h, p.Plan); at.Before(earliest) && r.putOff.Before(now) && !s.inUse(r) {
					next = place{s, st, r}
					ok = true
					earliest = at
				}
			}
		}
	}
	return next, ok
}

func nextVerification(h *snapshotv1.Holding, p *snapshotv1.Plan) time.Time {
	v, every := h.GetVerification(), time.Duration(p.GetVerifySeconds())*time.Second
	switch {
	case v.GetTried() == 0:
		return time.UnixMilli(h.GetLast().GetTime()).Add(min(settle, every))
	case v.GetError() != "":
		every = min(every, 24*time.Hour)
	}
	return time.UnixMilli(v.GetTried()).Add(every)
}

// prepare makes a new store's folder, and shows that it can be written to.
func (s *Stores) prepare(ctx context.Context, draft *snapshotv1.Store) error {
	files, err := s.shelfOf(draft)
	if err != nil {
		return err
	}
	if draft.GetBucket() == "" {
		err = os.MkdirAll(draft.GetDir(), 0o700)
	}
	if err == nil {
		err = shelf.Write(ctx, files, markerFile, []byte(markerText))
	}
	if err == nil {
		_, err = files.Folders(ctx)
	}
	if err != nil {
		return fault.New(fault.Invalid, "%s cannot use %s: %v", s.member.Self().Name, draft.GetDir()+draft.GetBucket(), err).Try("another folder, bucket or key")
	}
	return nil
}
