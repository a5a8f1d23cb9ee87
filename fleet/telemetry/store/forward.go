package store

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"maps"
	"net/http"
	"sync"
	"time"

	"github.com/prometheus/prometheus/model/labels"
)

const (
	forwardEvery = 30 * time.Second
	// Samples outside readings have no ledger to tell when they are complete. They
	// are forwarded at this age.
	forwardDelay = minute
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
}

// mark is the times up to which an owner's samples have been forwarded.
type mark struct {
	Readings int64 `json:"readings"`
	Others   int64 `json:"others"`
}

// progress holds the marks for other controllers to read.
type progress struct {
	mu  sync.Mutex
	now marks
}

func (p *progress) get() marks {
	p.mu.Lock()
	defer p.mu.Unlock()
	m := p.now
	m.Owners = map[string]mark{}
	maps.Copy(m.Owners, p.now.Owners)
	return m
}

func (p *progress) set(m marks) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.now = m
}

func (s *Store) runForward(ctx context.Context) {
	for led := false; pause(ctx, forwardEvery, s.settingsChanged); {
		v := s.view.Load()
		s.problems.set("Samples do not reach the remote storage", s.forward(ctx, v, led), "Check it, and warren storage show.")
		led = v.GetLeader() == v.GetSelf()
	}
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
		m = marks{Target: target, Start: s.now() - 5*minute, Owners: map[string]mark{}}
	}
	defer func() {
		maps.DeleteFunc(m.Owners, func(_ string, at mark) bool { return at.Others < s.horizon() })
		s.progress.set(m)
		s.saveState(forwardFile, m)
	}()
	leads := v.GetLeader() == v.GetSelf()
	for _, peer := range v.peers {
		if peer == v.GetLeader() || leads && !led {
			s.adopt(ctx, peer, &m)
		}
	}
	if !leads {
		return nil
	}
	f := &forwarder{Store: s, view: v, sent: m, batched: map[string]mark{}}
	f.out.send = func(runs []run) error { return f.send(ctx, runs) }
	for _, owner := range ownersWith(v.ids) {
		if err := f.forwardOwner(ctx, owner); err != nil {
			return err
		}
	}
	if err := f.out.flush(); err != nil {
		return err
	}
	maps.Copy(m.Owners, f.batched)
	return f.rejected
}

// adopt moves m up to a peer's marks.
func (s *Store) adopt(ctx context.Context, peer string, m *marks) {
	var theirs marks
	if err := s.ask(ctx, peer, progressPath, nil, 10*time.Second, into(&theirs)); err != nil || theirs.Target != m.Target {
		return
	}
	m.Start = min(m.Start, theirs.Start)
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
	view     *view
	out      batcher
	sent     marks
	batched  map[string]mark // the marks once out has been sent
	rejected error
}

func (f *forwarder) forwardOwner(ctx context.Context, owner string) error {
	now, start, at := f.now(), max(f.sent.Start, f.horizon()), f.sent.Owners[owner]
	// Marks in the future are left from a clock that was wrong.
	at = mark{min(max(at.Readings, start), now), min(max(at.Others, start), now)}
	var newest int64
	err := f.scan(ctx, at.Readings+1, now, ledgerOf(owner), func(r run) error {
		newest = max(newest, r.samples[len(r.samples)-1].Timestamp)
		return nil
	})
	if err != nil {
		return err
	}
	b := labels.NewScratchBuilder(8)
	add := func(r run) error {
		if r.name() != ledgerName {
			f.out.add(run{shown(&b, r.labels, f.view.labels[r.labels.Get(nodeLabel)]), r.samples})
		}
		if isMachine(owner) {
			return nil // its samples go in one request, so that a failure repeats none
		}
		return f.out.flushIfFull()
	}
	for end := (mark{max(newest, at.Readings), max(now-forwardDelay, at.Others)}); at != end; {
		next := mark{min(at.Readings+window, end.Readings), min(at.Others+window, end.Others)}
		err := cmp.Or(
			f.scan(ctx, at.Readings+1, next.Readings, readingsOf(owner), add),
			f.scan(ctx, at.Others+1, next.Others, derivedOf(owner), add))
		if err != nil {
			return err
		}
		at, f.batched[owner] = next, next
		if err := f.out.flushIfFull(); err != nil {
			return err
		}
	}
	return nil
}

func (f *forwarder) send(ctx context.Context, runs []run) error {
	err := f.view.settings.Remote.write(ctx, f.outside, runs)
	switch status := statusOf(err); {
	case status == http.StatusBadRequest, status == http.StatusConflict:
		f.rejected = err // the protocol forbids sending these again
	case err != nil:
		return err
	}
	maps.Copy(f.sent.Owners, f.batched)
	clear(f.batched)
	return nil
}
