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
	forwardEvery = 30 * time.Second
	// rateLimitPause follows a status 429 that names no pause itself.
	rateLimitPause = time.Second
	// Samples outside readings have no ledger to tell when they are complete. They
	// are forwarded at this age.
	forwardDelay = minute
	// forwardStep is how far one owner's samples may run ahead of another's.
	// Prometheus takes none that is an hour older than its newest.
	forwardStep = 30 * minute
	// handoverSlack covers the difference between two controllers' dates for the
	// last reading that one of them forwarded.
	handoverSlack = second / 2
)

// marks is how far samples have been forwarded. The tsdb is the queue.
type marks struct {
	// Target is a hash of the address that they went to.
	Target string          `json:"target"`
	Start  int64           `json:"start"`
	Owners map[string]mark `json:"owners"`

	// Lacking has, by owner, when samples were taken that a primary storage has not got.
	Lacking map[string]interval `json:"lacking,omitempty"`
	// Trimmed is the period of which some controller has deleted samples that this storage has.
	Trimmed interval `json:"trimmed,omitzero"`
	// Cut is the time up to which this controller has deleted them, by metric.
	Cut map[string]int64 `json:"cut,omitempty"`
}

// sent is the time up to which all owners' samples have been forwarded, as far as they had arrived.
// Remote-written ones go last.
func (m marks) sent() int64 { return max(m.Start, m.Owners[writtenOwner].Others) }

// mark is the times up to which an owner's samples have been forwarded.
type mark struct {
	Readings int64 `json:"readings"`
	Others   int64 `json:"others"`
}

// progress holds the marks for other controllers to read.
type progress struct {
	mu  sync.Mutex
	now marks
	// late has the polls that were stored behind the marks since the last round.
	late map[string]interval
}

// overview shares its maps, which must not be changed.
func (p *progress) overview() marks {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.now
}

func (p *progress) get() marks {
	m := p.overview()
	m.Owners = copyOf(m.Owners)
	m.Lacking = copyOf(m.Lacking)
	m.Cut = copyOf(m.Cut)
	return m
}

func copyOf[V any](m map[string]V) map[string]V {
	out := make(map[string]V, len(m))
	maps.Copy(out, m)
	return out
}

// noteLate notes a poll that fills a gap, if it will not be forwarded.
func (p *progress) noteLate(owner string, t int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if t <= p.now.Owners[owner].Readings {
		p.late[owner] = p.late[owner].with(interval{t, t})
	}
}

// takeLate moves what noteLate has noted into m.
func (p *progress) takeLate(m marks) {
	p.mu.Lock()
	defer p.mu.Unlock()
	m.lack(p.late)
	clear(p.late)
}

func (m marks) lack(more map[string]interval) {
	for owner, i := range more {
		m.Lacking[owner] = m.Lacking[owner].with(i)
	}
}

func (p *progress) set(m marks) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.now = m
}

func (s *Store) runForward(ctx context.Context) {
	t := &trimmer{Store: s}
	for led, wait := false, forwardEvery; retry.PauseOrWake(ctx, wait, s.settingsChanged); {
		v := s.view.Load()
		err := s.forward(ctx, v, led)
		s.problems.set("Samples do not reach the remote storage", err, "Check it, and warren storage show.")
		s.tend(ctx, t, v)
		status, _ := errors.AsType[statusError](err)
		led = v.GetLeader() == v.GetSelf()
		wait = max(forwardEvery, status.wait)
		if status.code == http.StatusTooManyRequests {
			wait = max(rateLimitPause, status.wait)
		}
	}
}

// tend checks a primary storage, and leaves samples to it.
func (s *Store) tend(ctx context.Context, t *trimmer, v *view) {
	s.probed.Store(new(s.probe(ctx, v)))
	s.problems.set("Samples that the remote storage has are not deleted here", t.trim(ctx, v), "Check the disk of "+s.cfg.Dir+".")
	if !v.settings.Remote.Primary {
		s.problems.set(longQueries, nil, "")
		s.problems.set(unverified, nil, "")
	}
}

// saveMarks syncs the file once the marks tell which samples were deleted here.
func (s *Store) saveMarks(m marks) error {
	if m.Trimmed.empty() {
		return s.writeState(forwardFile, m, disk.NoSync)
	}
	return s.writeState(forwardFile, m, disk.SyncFileAndDir)
}

// forward sends new samples to the remote storage if this controller leads. The
// others follow its marks, to go on from there. led is whether it led last time.
func (s *Store) forward(ctx context.Context, v *view, led bool) error {
	remote := v.settings.Remote
	if remote.Write == "" {
		return nil
	}
	m := s.progress.get()
	if target := fmt.Sprintf("%x", sha256.Sum256([]byte(remote.Write+" "+remote.Tenant))); m.Target != target {
		m.Target = target
		// A primary storage that has moved goes on where it was: what waits for it is nowhere else for long.
		if !remote.Primary || m.Trimmed.empty() {
			m.Start = s.now() - 5*minute
			m.Owners = map[string]mark{}
		}
	}
	s.progress.takeLate(m)
	defer func() {
		horizon := s.retention.horizon.Load()
		maps.DeleteFunc(m.Owners, func(_ string, at mark) bool { return at.Others < horizon })
		maps.DeleteFunc(m.Lacking, func(_ string, i interval) bool { return i.To < horizon })
		maps.DeleteFunc(m.Cut, func(_ string, at int64) bool { return at < horizon })
		s.progress.set(m)
		if err := s.saveMarks(m); err != nil {
			s.cfg.Log.Warn("progress was not saved", "err", err)
		}
	}()
	leads := v.GetLeader() == v.GetSelf()
	for _, peer := range v.peers {
		if peer == v.GetLeader() || leads && !led {
			s.adopt(ctx, peer, &m)
		}
	}
	// Marks must not pass samples that are still to be copied: the others would delete them unsent.
	isStillFilling := remote.Primary && len(v.peers) > 0 && !s.filled.Load()
	if !leads || isStillFilling {
		return nil
	}
	f := &forwarder{Store: s, view: v, sent: m, batched: map[string]mark{}}
	f.out.send = func(runs []run) error { return f.send(ctx, runs) }
	if err := f.forwardAll(ctx); err != nil {
		return err
	}
	maps.Copy(m.Owners, f.batched)
	return nil
}

// adopt moves m up to a peer's marks.
func (s *Store) adopt(ctx context.Context, peer string, m *marks) {
	var theirs marks
	if err := peers.Post(ctx, s.cfg.Peers, peer, progressPath, nil, 10*time.Second, into(&theirs)); err != nil || theirs.Target != m.Target {
		return
	}
	m.Start, m.Trimmed = min(m.Start, theirs.Start), m.Trimmed.with(theirs.Trimmed)
	m.lack(theirs.Lacking)
	for owner, at := range theirs.Owners {
		ours := m.Owners[owner]
		if at.Readings > ours.Readings+handoverSlack {
			ours.Readings = at.Readings + handoverSlack
		}
		m.Owners[owner] = mark{ours.Readings, max(ours.Others, at.Others)}
	}
}

// forwarder is one round of forwarding.
type forwarder struct {
	*Store
	view    *view
	out     batcher
	sent    marks
	batched map[string]mark // the marks once out has been sent
	splits  int             // see maxSplits
	paused  time.Duration   // for the storage's rate limit
}

// unsent is the samples of one owner that are to be forwarded.
type unsent struct {
	owner   string
	at, end mark
}

// oldest is the time after which they begin.
func (u *unsent) oldest() int64 {
	t := int64(math.MaxInt64)
	if u.at.Readings < u.end.Readings {
		t = u.at.Readings
	}
	if u.at.Others < u.end.Others {
		t = min(t, u.at.Others)
	}
	return t
}

// forwardAll goes through time for all owners together. Otherwise, after an outage,
// the first machine's newest samples would make the others' too old.
func (f *forwarder) forwardAll(ctx context.Context) error {
	var all []*unsent
	for _, owner := range ownersWith(f.view.owners()) {
		u, err := f.unsentOf(ctx, owner)
		if err != nil {
			return err
		}
		all = append(all, u)
	}
	for {
		if all = slices.DeleteFunc(all, func(u *unsent) bool { return u.at == u.end }); len(all) == 0 {
			return f.out.flush()
		}
		until := slices.MinFunc(all, func(a, b *unsent) int { return cmp.Compare(a.oldest(), b.oldest()) }).oldest() + forwardStep
		for _, u := range all {
			if err := f.advance(ctx, u, until); err != nil {
				return err
			}
		}
	}
}

func (f *forwarder) unsentOf(ctx context.Context, owner string) (*unsent, error) {
	now := f.now()
	start := max(f.sent.Start, f.horizon())
	at := f.sent.Owners[owner]
	// Marks in the future are left from a clock that was wrong.
	at = mark{min(max(at.Readings, start), now), min(max(at.Others, start), now)}
	u := &unsent{owner, at, mark{at.Readings, max(now-forwardDelay, at.Others)}}
	return u, f.scan(ctx, at.Readings+1, now, clockOf(owner), func(r run) error {
		u.end.Readings = max(u.end.Readings, r.samples[len(r.samples)-1].Timestamp)
		return nil
	})
}

// advance batches an owner's samples up to a time.
func (f *forwarder) advance(ctx context.Context, u *unsent, until int64) error {
	next := mark{max(u.at.Readings, min(until, u.end.Readings)), max(u.at.Others, min(until, u.end.Others))}
	if next == u.at {
		return nil
	}
	b := labels.NewScratchBuilder(8)
	owner, _ := f.view.owner(&b, u.owner)
	add := func(r run) error {
		if r.name() != ledgerName && !f.view.hides(u.owner, r.name()) {
			f.out.add(run{shown(&b, r.labels, owner), r.samples})
		}
		if isMachine(u.owner) {
			return nil // its samples go in one request, so that a failure repeats none
		}
		return f.out.flushIfFull()
	}
	err := cmp.Or(
		f.scan(ctx, u.at.Readings+1, next.Readings, readingsOf(u.owner), add),
		f.scan(ctx, u.at.Others+1, next.Others, derivedOf(u.owner), add))
	if err != nil {
		return err
	}
	u.at = next
	f.batched[u.owner] = next
	return f.out.flushIfFull()
}

func (f *forwarder) send(ctx context.Context, runs []run) error {
	err := f.writeWithinRate(ctx, runs)
	if refused(err) {
		f.cfg.Log.Warn("remote storage rejected samples", "err", err)
		err = f.salvage(ctx, runs)
	}
	if err != nil {
		return err
	}
	maps.Copy(f.sent.Owners, f.batched)
	clear(f.batched)
	return nil
}

// writeWithinRate repeats a request that exceeds the storage's rate limit, since a backlog hardly
// shrinks at one burst a round. It bounds the pauses of a round, so that the marks are saved.
func (f *forwarder) writeWithinRate(ctx context.Context, runs []run) error {
	for {
		err := f.view.settings.Remote.write(ctx, f.outside, runs)
		status, _ := errors.AsType[statusError](err)
		if status.code != http.StatusTooManyRequests {
			return err
		}

		pause := max(rateLimitPause, status.wait)
		f.paused += pause
		if f.paused > forwardEvery || !retry.Pause(ctx, pause) {
			return err
		}
	}
}
