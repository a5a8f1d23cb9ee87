package store

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/prompb"

	"warren/fleet/series"
	"warren/internal/retry"
	"warren/programs/telemetry/internal/peers"
)

const (
	fillEvery        = 5 * time.Minute
	ownersPerRequest = 100
	// Old samples take memory until they are compacted into blocks.
	compactAfterSamples = 20_000_000
)

// filler fetches from other controllers what this one lacks.
type filler struct {
	*Store
	// compared is the version of each window when it was last compared, by peer.
	compared    map[string]map[int64]int64
	uncompacted int
}

func (s *Store) newFiller() *filler {
	f := &filler{Store: s, compared: map[string]map[int64]int64{}}
	maps.Copy(f.compared, loadState[map[string]map[int64]int64](s, fillFile))
	// A power failure may have taken the newest samples, and left the file.
	for _, windows := range f.compared {
		maps.DeleteFunc(windows, func(w, _ int64) bool { return w > s.now()-2*window })
	}
	return f
}

func (s *Store) runFill(ctx context.Context) {
	f := s.newFiller()
	last := s.view.Load()
	failures := 0
	for wait, first := fillEvery, true; retry.PauseOrWake(ctx, wait, s.peersChanged); first = false {
		// Between controllers that stay in touch, the last minute is still on its way.
		v := s.view.Load()
		until := s.now()
		if !first && failures == 0 && v.samePeers(last) {
			until -= minute
		}
		err := f.fill(ctx, v, until)
		last = v
		if err == nil {
			wait = fillEvery
			failures = 0
		} else {
			s.cfg.Log.Debug("history was not filled", "err", err)
			wait = min(time.Second<<min(failures, 10), fillEvery)
			failures++
		}
		if err == nil || wait == fillEvery {
			s.filled.Store(true)
			s.problems.set("This controller's history may have gaps", err, "It keeps trying; see warren controllers.")
		}
	}
}

// fill compares all samples up to until with each peer.
func (f *filler) fill(ctx context.Context, v *view, until int64) (failed error) {
	maps.DeleteFunc(f.compared, func(peer string, _ map[int64]int64) bool { return !slices.Contains(v.GetControllers(), peer) })
	for _, peer := range v.peers {
		if err := f.fillFrom(ctx, peer, until); err != nil {
			failed = fmt.Errorf("copy from %s: %w", v.Machine(peer).GetName(), err)
		}
		f.saveState(fillFile, f.compared)
	}
	return failed
}

func (f *filler) fillFrom(ctx context.Context, peer string, until int64) error {
	var theirs changeList
	if err := peers.Post(ctx, f.cfg.Peers, peer, changesPath, nil, time.Minute, into(&theirs)); err != nil {
		return err
	}
	if apart := max(theirs.Now-f.now(), f.now()-theirs.Now); apart > maxAhead {
		return fmt.Errorf("its clock and this one are %d minutes apart", apart/minute)
	}
	if len(theirs.Machines) == 0 {
		return errors.New("it is still starting")
	}
	if f.compared[peer] == nil {
		f.compared[peer] = map[int64]int64{}
	}
	compared, from := f.compared[peer], max(theirs.Oldest, f.horizon())
	maps.DeleteFunc(compared, func(w, _ int64) bool { return w+window <= from })
	for w := from - from%window; w <= until; w += window {
		version, changed := theirs.Versions[w]
		if seen, ok := compared[w]; ok && (!changed || seen == version) {
			continue
		}
		// The peer names the machines: a new controller may not know them all yet.
		owners := ownersWith(slices.Concat(theirs.Machines, theirs.Devices))
		for some := range slices.Chunk(owners, ownersPerRequest) {
			if err := f.fetch(ctx, peer, some, max(w, from), min(w+window-1, until)); err != nil {
				return err
			}
			if f.uncompacted > compactAfterSamples {
				f.uncompacted = 0
				if err := f.db.CompactOOOHead(ctx); err != nil {
					return err
				}
			}
		}
		if w+window <= until {
			compared[w] = version
		}
	}
	return nil
}

func (f *filler) fetch(ctx context.Context, peer string, owners []string, from, to int64) (err error) {
	ours := holdings{From: from, To: to, Owners: map[string]holding{}}
	for _, owner := range owners {
		if ours.Owners[owner], err = f.holding(ctx, owner, from, to); err != nil {
			return err
		}
	}
	body, err := json.Marshal(ours)
	if err != nil {
		return err
	}
	return peers.Post(ctx, f.cfg.Peers, peer, missingPath, body, 10*time.Minute, func(answer io.Reader) error {
		for {
			runs, err := readFrame(answer)
			if err != nil || len(runs) == 0 {
				return err
			}
			owner := runs[0].labels.Get(nodeLabel)
			outside := func(p prompb.Sample) bool { return p.Timestamp < from || p.Timestamp > to }
			for _, r := range runs {
				if !slices.Contains(owners, owner) || r.labels.Get(nodeLabel) != owner || slices.ContainsFunc(r.samples, outside) {
					return errors.New("it sent samples that were not asked for")
				}
			}
			if err := f.take(ctx, owner, runs, from, to); err != nil {
				return err
			}
		}
	})
}

// take stores what is still missing of a frame: the machine may have delivered
// some of it since the question.
func (f *filler) take(ctx context.Context, owner string, runs []run, from, to int64) error {
	if isDevice(owner) {
		return f.takePolls(ctx, owner, runs, from, to)
	}
	src := f.source(owner)
	src.mu.Lock()
	defer src.mu.Unlock()
	held, err := f.entries(ctx, owner, from-datingSlack, to+datingSlack)
	if err != nil {
		return err
	}
	readings := map[int64]bool{}
	for _, r := range runs {
		if r.name() == ledgerName {
			lacking(readings, r, held)
		}
	}
	if len(readings) > 0 {
		src.filledTo = max(src.filledTo, to)
	}
	for i, r := range runs {
		if inReading(r.name()) {
			runs[i] = r.only(readings)
		} else if runs[i], err = f.uncovered(ctx, r, from, to); err != nil {
			return err
		}
	}
	return f.keep(ctx, runs)
}

// takePolls goes by time alone, since two controllers may have kept the polls of different pollers.
func (f *filler) takePolls(ctx context.Context, id string, runs []run, from, to int64) (err error) {
	f.histories.mu.Lock()
	defer f.histories.mu.Unlock()
	for i, r := range runs {
		if runs[i], err = f.uncovered(ctx, r, from, to); err != nil {
			return err
		}
		if r.name() == series.AgentlessUp && len(runs[i].samples) > 0 {
			delete(f.histories.of, id)
		}
	}
	return f.keep(ctx, runs)
}

func (f *filler) keep(ctx context.Context, runs []run) error {
	return f.update(ctx, deliveryReserve, func(tx *transaction) error {
		for _, r := range runs {
			f.uncompacted += len(r.samples)
			if err := tx.appendRun(r); err != nil {
				return err
			}
		}
		return nil
	})
}

// uncovered drops the samples of r for which this controller has its own.
func (f *filler) uncovered(ctx context.Context, r run, from, to int64) (run, error) {
	sel := selection{owner: r.labels.Get(nodeLabel), with: r.labels}
	reach := derivedReach
	if sel.owner == writtenOwner {
		reach = 0
	}
	err := f.scan(ctx, from-reach, to+reach, sel, func(ours run) error {
		if labels.Equal(ours.labels, r.labels) {
			r = r.without(ours.times(reach))
		}
		return nil
	})
	return r, err
}
