package store

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"math"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"warren/internal/disk"
	"warren/internal/retry"
	"warren/programs/telemetry/internal/peers"
)

const (
	forwardInterval = 30 * time.Second
	// rateLimitPause is the shortest pause after status 429. Retry-After may ask for a longer one.
	rateLimitPause = time.Second
	// forwardDelay is the age at which samples that are not part of a reading are forwarded. They
	// have no ledger that shows when they are complete.
	forwardDelay = minute
	// forwardStep is how far one owner's samples may run ahead of another's. Prometheus refuses a
	// sample that is an hour older than its newest sample.
	forwardStep = 30 * minute
	// handoverSlack is added to a cursor that is taken over from another controller. It covers the
	// difference between the two controllers' timestamps for the last forwarded reading.
	handoverSlack = second / 2
)

// forwardProgress records how far samples have been forwarded to the remote storage. There is no
// separate queue: the unsent samples are read from the tsdb.
type forwardProgress struct {
	// Target is a hash of the remote storage's address and tenant.
	Target string `json:"target"`
	// Start is the time after which samples are forwarded.
	Start int64 `json:"start"`
	// Owners maps the ID of a series' owner to its cursor.
	Owners map[string]forwardCursor `json:"owners"`

	// Lacking maps an owner's ID to the period in which the remote storage lacks some of its
	// samples.
	Lacking map[string]interval `json:"lacking,omitempty"`
	// Trimmed is the period in which some controller has deleted samples because a primary remote
	// storage has them.
	Trimmed interval `json:"trimmed,omitzero"`
	// Cut maps a metric's name to the time up to which this controller has deleted such samples.
	Cut map[string]int64 `json:"cut,omitempty"`
}

// forwardedUntil returns the time up to which all owners' samples have been forwarded, except for
// samples that arrived later. It uses the cursor of the remote-written series, which are sent last.
func (p forwardProgress) forwardedUntil() int64 { return max(p.Start, p.Owners[writtenOwner].Others) }

// forwardCursor holds the times up to which one owner's samples have been forwarded. Readings
// applies to readings and polls, and Others to all other series.
type forwardCursor struct {
	Readings int64 `json:"readings"`
	Others   int64 `json:"others"`
}

// sharedProgress publishes the forwardProgress to queries and to other controllers.
type sharedProgress struct {
	mu      sync.Mutex
	current forwardProgress
	// latePolls maps a device's ID to the period of its polls that have filled gaps since the last
	// round of forwarding began.
	latePolls map[string]interval
}

// peek returns the progress without copying its maps, so the caller must not change them.
func (p *sharedProgress) peek() forwardProgress {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.current
}

// clone returns a copy of the progress that the caller may change.
func (p *sharedProgress) clone() forwardProgress {
	progress := p.peek()
	progress.Owners = cloneMap(progress.Owners)
	progress.Lacking = cloneMap(progress.Lacking)
	progress.Cut = cloneMap(progress.Cut)
	return progress
}

// cloneMap is like maps.Clone, but never returns nil.
func cloneMap[V any](m map[string]V) map[string]V {
	out := make(map[string]V, len(m))
	maps.Copy(out, m)
	return out
}

// recordLatePolls records the periods, by device ID, in which polls have filled gaps. The polls must
// have been committed, so that a round that begins later sees them.
func (p *sharedProgress) recordLatePolls(periods map[string]interval) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for owner, period := range periods {
		p.latePolls[owner] = p.latePolls[owner].extendedBy(period)
	}
}

// moveLatePollsTo adds the late polls that forwarding has passed to progress.Lacking, and forgets
// all of them. It runs at the start of a round, because only then are the cursors final. A poll that
// was stored during the previous round counts as lacking even if that round still sent it.
func (p *sharedProgress) moveLatePollsTo(progress forwardProgress) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for owner, period := range p.latePolls {
		if passed := period.clampTo(0, progress.Owners[owner].Readings); !passed.isEmpty() {
			progress.Lacking[owner] = progress.Lacking[owner].extendedBy(passed)
		}
	}
	clear(p.latePolls)
}

func (p forwardProgress) addLacking(periods map[string]interval) {
	for owner, period := range periods {
		p.Lacking[owner] = p.Lacking[owner].extendedBy(period)
	}
}

func (p *sharedProgress) set(progress forwardProgress) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.current = progress
}

// runForward forwards samples and maintains a primary storage, in rounds, until ctx ends.
func (s *Store) runForward(ctx context.Context) {
	t := &trimmer{Store: s}
	for wasLeader, wait := false, forwardInterval; retry.PauseOrWake(ctx, wait, s.settingsChanged); {
		v := s.view.Load()
		err := s.forwardRound(ctx, v, wasLeader)
		s.problems.set("Samples do not reach the remote storage", err, "Check it, and warren storage show.")
		s.maintainPrimary(ctx, t, v)

		status, _ := errors.AsType[statusError](err)
		wasLeader = v.GetLeader() == v.GetSelf()
		wait = max(forwardInterval, status.retryAfter)
		if status.code == http.StatusTooManyRequests {
			wait = max(rateLimitPause, status.retryAfter)
		}
	}
}

// maintainPrimary probes a primary storage, and deletes the local samples that the storage has.
func (s *Store) maintainPrimary(ctx context.Context, t *trimmer, v *view) {
	s.probeResult.Store(new(s.probePrimary(ctx, v)))
	s.problems.set("Samples that the remote storage has are not deleted here", t.trimSamples(ctx, v), "Check the disk of "+s.cfg.Dir+".")
	if !v.settings.Remote.Primary {
		s.problems.set(longQueriesProblem, nil, "")
		s.problems.set(unverifiedProblem, nil, "")
	}
}

// saveProgress writes the progress to disk. Once samples have been deleted, it also syncs the file,
// because queries need it to know which samples are gone.
func (s *Store) saveProgress(progress forwardProgress) error {
	if progress.Trimmed.isEmpty() {
		return s.writeState(forwardFile, progress, disk.NoSync)
	}
	return s.writeState(forwardFile, progress, disk.SyncFileAndDir)
}

// forwardRound sends new samples to the remote storage if this controller is the leader. The other
// controllers only copy the leader's progress, so that they can take over from there. wasLeader is
// true if this controller was the leader in the previous round.
func (s *Store) forwardRound(ctx context.Context, v *view, wasLeader bool) error {
	remote := v.settings.Remote
	if remote.Write == "" {
		return nil
	}

	progress := s.progress.clone()
	if target := fmt.Sprintf("%x", sha256.Sum256([]byte(remote.Write+" "+remote.Tenant))); progress.Target != target {
		progress.Target = target
		// A new target starts with the last five minutes. But if samples were already left to a
		// primary storage, forwarding keeps its place, since the unsent samples are not kept long
		// anywhere else.
		if !remote.Primary || progress.Trimmed.isEmpty() {
			progress.Start = s.now() - 5*minute
			progress.Owners = map[string]forwardCursor{}
		}
	}
	s.progress.moveLatePollsTo(progress)

	// However the round ends, drop the expired parts of the progress, and then publish and save it.
	defer func() {
		horizon := s.retention.horizon.Load()
		maps.DeleteFunc(progress.Owners, func(_ string, cursor forwardCursor) bool { return cursor.Others < horizon })
		maps.DeleteFunc(progress.Lacking, func(_ string, i interval) bool { return i.To < horizon })
		maps.DeleteFunc(progress.Cut, func(_ string, cutoff int64) bool { return cutoff < horizon })
		s.progress.set(progress)
		if err := s.saveProgress(progress); err != nil {
			s.cfg.Log.Warn("progress was not saved", "err", err)
		}
	}()

	// A follower copies the leader's progress. A new leader asks all its peers once.
	isLeader := v.GetLeader() == v.GetSelf()
	for _, peer := range v.peers {
		if peer == v.GetLeader() || isLeader && !wasLeader {
			s.adoptProgress(ctx, peer, &progress)
		}
	}

	// Wait until this controller has copied its missing samples from its peers. If the cursors
	// passed those samples, the peers would delete them although they were never sent.
	isStillFilling := remote.Primary && len(v.peers) > 0 && !s.hasFilled.Load()
	if !isLeader || isStillFilling {
		return nil
	}

	f := &forwarder{Store: s, view: v, progress: progress, batchedCursors: map[string]forwardCursor{}}
	f.batch.send = func(runs []sampleRun) error { return f.sendBatch(ctx, runs) }
	if err := f.forwardAll(ctx); err != nil {
		return err
	}
	maps.Copy(progress.Owners, f.batchedCursors)
	return nil
}

// adoptProgress merges a peer's progress into progress. It does nothing if the peer does not answer
// or forwards to another target.
func (s *Store) adoptProgress(ctx context.Context, peer string, progress *forwardProgress) {
	var theirs forwardProgress
	if err := peers.Post(ctx, s.cfg.Peers, peer, progressPath, nil, 10*time.Second, jsonInto(&theirs)); err != nil || theirs.Target != progress.Target {
		return
	}

	progress.Start, progress.Trimmed = min(progress.Start, theirs.Start), progress.Trimmed.extendedBy(theirs.Trimmed)
	progress.addLacking(theirs.Lacking)
	for owner, cursor := range theirs.Owners {
		ours := progress.Owners[owner]
		if cursor.Readings > ours.Readings+handoverSlack {
			ours.Readings = cursor.Readings + handoverSlack
		}
		progress.Owners[owner] = forwardCursor{ours.Readings, max(ours.Others, cursor.Others)}
	}
}

// forwarder holds the state of one round of forwarding.
type forwarder struct {
	*Store
	view           *view
	batch          batcher
	progress       forwardProgress
	batchedCursors map[string]forwardCursor // by owner; they enter progress once the batch has been sent
	splits         int                      // how often a refused request was halved; see maxSplits
	paused         time.Duration            // the total wait for the storage's rate limit
}

// backlog is the range of one owner's samples that still have to be forwarded.
type backlog struct {
	owner       string
	cursor, end forwardCursor
}

// startTime returns the time after which the unsent samples begin, or math.MaxInt64 if there are
// none.
func (b *backlog) startTime() int64 {
	t := int64(math.MaxInt64)
	if b.cursor.Readings < b.end.Readings {
		t = b.cursor.Readings
	}
	if b.cursor.Others < b.end.Others {
		t = min(t, b.cursor.Others)
	}
	return t
}

// forwardAll sends all backlogs, advancing all owners together by forwardStep at a time. Otherwise,
// after an outage, the first machine's newest samples would make the other machines' samples too
// old.
func (f *forwarder) forwardAll(ctx context.Context) error {
	var backlogs []*backlog
	for _, owner := range withPseudoOwners(f.view.ownerIDs()) {
		b, err := f.backlogOf(ctx, owner)
		if err != nil {
			return err
		}
		backlogs = append(backlogs, b)
	}

	for {
		if backlogs = slices.DeleteFunc(backlogs, func(b *backlog) bool { return b.cursor == b.end }); len(backlogs) == 0 {
			return f.batch.flush()
		}

		until := slices.MinFunc(backlogs, func(a, b *backlog) int { return cmp.Compare(a.startTime(), b.startTime()) }).startTime() + forwardStep
		for _, b := range backlogs {
			if err := f.batchBacklog(ctx, b, until); err != nil {
				return err
			}
		}
	}
}

// backlogOf returns an owner's backlog. It ends at the owner's newest reading or poll, and for the
// other series at forwardDelay before now.
func (f *forwarder) backlogOf(ctx context.Context, owner string) (*backlog, error) {
	now := f.now()
	start := max(f.progress.Start, f.retentionHorizon())
	cursor := f.progress.Owners[owner]
	// A cursor in the future was set while the clock was wrong.
	cursor = forwardCursor{min(max(cursor.Readings, start), now), min(max(cursor.Others, start), now)}

	b := &backlog{owner, cursor, forwardCursor{cursor.Readings, max(now-forwardDelay, cursor.Others)}}
	return b, f.scanSeries(ctx, cursor.Readings+1, now, selectTimeline(owner), func(r sampleRun) error {
		b.end.Readings = max(b.end.Readings, r.samples[len(r.samples)-1].Timestamp)
		return nil
	})
}

// batchBacklog adds a backlog's samples up to the time until to the batch, and moves its cursor.
func (f *forwarder) batchBacklog(ctx context.Context, pending *backlog, until int64) error {
	next := forwardCursor{max(pending.cursor.Readings, min(until, pending.end.Readings)), max(pending.cursor.Others, min(until, pending.end.Others))}
	if next == pending.cursor {
		return nil
	}

	b := labels.NewScratchBuilder(8)
	ownerLabels, _ := f.view.ownerLabels(&b, pending.owner)
	addRun := func(r sampleRun) error {
		if r.metricName() != ledgerName && !f.view.hidesMetric(pending.owner, r.metricName()) {
			f.batch.add(sampleRun{visibleLabels(&b, r.labels, ownerLabels), r.samples})
		}
		if isRealOwner(pending.owner) {
			return nil // one owner's samples go in one request, so that a failure repeats none of them
		}
		return f.batch.flushIfFull()
	}

	err := cmp.Or(
		f.scanSeries(ctx, pending.cursor.Readings+1, next.Readings, selectDelivered(pending.owner), addRun),
		f.scanSeries(ctx, pending.cursor.Others+1, next.Others, selectDerived(pending.owner), addRun))
	if err != nil {
		return err
	}

	pending.cursor = next
	f.batchedCursors[pending.owner] = next
	return f.batch.flushIfFull()
}

// sendBatch writes a batch to the remote storage, and then advances the progress past it.
func (f *forwarder) sendBatch(ctx context.Context, runs []sampleRun) error {
	err := f.writeWithRetry(ctx, runs)
	if isRefusal(err) {
		f.cfg.Log.Warn("remote storage rejected samples", "err", err)
		err = f.resendInParts(ctx, runs)
	}
	if err != nil {
		return err
	}

	maps.Copy(f.progress.Owners, f.batchedCursors)
	clear(f.batchedCursors)
	return nil
}

// writeWithRetry sends a request, and repeats it after a pause if it exceeds the storage's rate
// limit. Waiting for the next round instead would hardly shrink a backlog. The pauses of one round
// are limited to forwardInterval, so that the round ends and saves its progress.
func (f *forwarder) writeWithRetry(ctx context.Context, runs []sampleRun) error {
	for {
		err := f.view.settings.Remote.writeSamples(ctx, f.remoteClient, runs)
		status, _ := errors.AsType[statusError](err)
		if status.code != http.StatusTooManyRequests {
			return err
		}

		pause := max(rateLimitPause, status.retryAfter)
		f.paused += pause
		if f.paused > forwardInterval || !retry.Pause(ctx, pause) {
			return err
		}
	}
}
