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
	fillInterval     = 5 * time.Minute
	ownersPerRequest = 100
	// compactAfterSamples is the number of copied samples that triggers a compaction. Old samples
	// take memory until they are compacted into blocks.
	compactAfterSamples = 20_000_000
)

// filler fills the gaps in this controller's history by copying samples from the other controllers.
type filler struct {
	*Store
	// comparedVersions maps a peer's ID and a window's start time to the version that the window
	// had on that peer when it was last compared.
	comparedVersions map[string]map[int64]int64
	// uncompacted counts the samples that were copied since the last compaction.
	uncompacted int
}

func (s *Store) newFiller() *filler {
	f := &filler{Store: s, comparedVersions: map[string]map[int64]int64{}}
	maps.Copy(f.comparedVersions, loadState[map[string]map[int64]int64](s, fillFile))
	// Compare the newest windows again. A power failure may have lost their samples but not the
	// file.
	for _, windows := range f.comparedVersions {
		maps.DeleteFunc(windows, func(start, _ int64) bool { return start > s.now()-2*windowLength })
	}
	return f
}

// runFill copies missing samples at each fillInterval and whenever the peers change, until ctx
// ends.
func (s *Store) runFill(ctx context.Context) {
	f := s.newFiller()
	lastView := s.view.Load()
	failures := 0
	for wait, first := fillInterval, true; retry.PauseOrWake(ctx, wait, s.peersChanged); first = false {
		// If the controllers have stayed in touch, leave out the last minute, whose samples the
		// machines are still delivering.
		v := s.view.Load()
		until := s.now()
		if !first && failures == 0 && v.samePeers(lastView) {
			until -= minute
		}

		err := f.fillFromPeers(ctx, v, until)
		lastView = v
		if err == nil {
			wait = fillInterval
			failures = 0
		} else {
			s.cfg.Log.Debug("history was not filled", "err", err)
			wait = min(time.Second<<min(failures, 10), fillInterval)
			failures++
		}

		// Publish the outcome after a success, or once the back-off has reached its maximum.
		if err == nil || wait == fillInterval {
			s.hasFilled.Store(true)
			s.problems.set("This controller's history may have gaps", err, "It keeps trying; see warren controllers.")
		}
	}
}

// fillFromPeers copies from each peer the missing samples up to the time until.
func (f *filler) fillFromPeers(ctx context.Context, v *view, until int64) (lastErr error) {
	maps.DeleteFunc(f.comparedVersions, func(peer string, _ map[int64]int64) bool { return !slices.Contains(v.GetControllers(), peer) })
	for _, peer := range v.peers {
		if err := f.fillFrom(ctx, peer, until); err != nil {
			lastErr = fmt.Errorf("copy from %s: %w", v.Machine(peer).GetName(), err)
		}
		f.writeStateOrWarn(fillFile, f.comparedVersions)
	}
	return lastErr
}

// fillFrom copies missing samples from one peer, in each window that has changed there since the
// last comparison.
func (f *filler) fillFrom(ctx context.Context, peer string, until int64) error {
	var theirs changeList
	if err := peers.Post(ctx, f.cfg.Peers, peer, changesPath, nil, time.Minute, jsonInto(&theirs)); err != nil {
		return err
	}
	if skew := max(theirs.Now-f.now(), f.now()-theirs.Now); skew > maxAhead {
		return fmt.Errorf("its clock and this one are %d minutes apart", skew/minute)
	}
	if len(theirs.Machines) == 0 {
		return errors.New("it is still starting")
	}

	if f.comparedVersions[peer] == nil {
		f.comparedVersions[peer] = map[int64]int64{}
	}
	compared, from := f.comparedVersions[peer], max(theirs.Oldest, f.retentionHorizon())
	maps.DeleteFunc(compared, func(w, _ int64) bool { return w+windowLength <= from })

	for start := from - from%windowLength; start <= until; start += windowLength {
		// Skip a window that was compared before, if the peer lists no version for it or still the
		// same one.
		version, changed := theirs.Versions[start]
		if lastVersion, ok := compared[start]; ok && (!changed || lastVersion == version) {
			continue
		}

		// Use the peer's list of machines, because a new controller may not know them all yet.
		owners := withPseudoOwners(slices.Concat(theirs.Machines, theirs.Devices))
		for group := range slices.Chunk(owners, ownersPerRequest) {
			if err := f.fetchMissing(ctx, peer, group, max(start, from), min(start+windowLength-1, until)); err != nil {
				return err
			}
			if f.uncompacted > compactAfterSamples {
				f.uncompacted = 0
				if err := f.db.CompactOOOHead(ctx); err != nil {
					return err
				}
			}
		}

		// A window that was compared only in part has to be compared again.
		if start+windowLength <= until {
			compared[start] = version
		}
	}
	return nil
}

// fetchMissing tells a peer which samples of the owners this controller has in a period, and stores
// the missing samples that the peer sends back.
func (f *filler) fetchMissing(ctx context.Context, peer string, owners []string, from, to int64) (err error) {
	ours := holdings{From: from, To: to, Owners: map[string]ownerHoldings{}}
	for _, owner := range owners {
		if ours.Owners[owner], err = f.holdingsOf(ctx, owner, from, to); err != nil {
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
			isOutsidePeriod := func(p prompb.Sample) bool { return p.Timestamp < from || p.Timestamp > to }
			for _, r := range runs {
				if !slices.Contains(owners, owner) || r.labels.Get(nodeLabel) != owner || slices.ContainsFunc(r.samples, isOutsidePeriod) {
					return errors.New("it sent samples that were not asked for")
				}
			}

			if err := f.storeMissing(ctx, owner, runs, from, to); err != nil {
				return err
			}
		}
	})
}

// storeMissing stores the samples of one owner that a peer has sent. It checks again which of them
// are missing, because the machine may have delivered some since the request.
func (f *filler) storeMissing(ctx context.Context, owner string, runs []sampleRun, from, to int64) error {
	if isDevice(owner) {
		return f.storeMissingPolls(ctx, owner, runs, from, to)
	}

	lane := f.readingLane(owner)
	lane.mu.Lock()
	defer lane.mu.Unlock()

	// Find the times of the readings whose sequence numbers are not stored here.
	stored, err := f.storedSequences(ctx, owner, from-timestampSlack, to+timestampSlack)
	if err != nil {
		return err
	}
	missingTimes := map[int64]bool{}
	for _, r := range runs {
		if r.metricName() == ledgerName {
			addMissingTimes(missingTimes, r, stored)
		}
	}
	if len(missingTimes) > 0 {
		lane.filledTo = max(lane.filledTo, to)
	}

	// Readings are matched by sequence number, and all other series by time.
	for i, r := range runs {
		if isReadingMetric(r.metricName()) {
			runs[i] = r.keepTimes(missingTimes)
		} else if runs[i], err = f.dropCovered(ctx, r, from, to); err != nil {
			return err
		}
	}
	return f.commitRuns(ctx, runs)
}

// storeMissingPolls is storeMissing for a device without an agent. It matches samples by time
// alone, since two controllers may have kept the polls of different pollers.
func (f *filler) storeMissingPolls(ctx context.Context, id string, runs []sampleRun, from, to int64) (err error) {
	f.histories.mu.Lock()
	defer f.histories.mu.Unlock()

	for i, r := range runs {
		if runs[i], err = f.dropCovered(ctx, r, from, to); err != nil {
			return err
		}
		if r.metricName() == series.AgentlessUp && len(runs[i].samples) > 0 {
			// The device's cached history may not have the newest poll any more.
			delete(f.histories.byDevice, id)
		}
	}
	return f.commitRuns(ctx, runs)
}

func (f *filler) commitRuns(ctx context.Context, runs []sampleRun) error {
	return f.withTransaction(ctx, deliveryReserve, func(tx *transaction) error {
		for _, r := range runs {
			f.uncompacted += len(r.samples)
			if err := tx.appendRun(r); err != nil {
				return err
			}
		}
		return nil
	})
}

// dropCovered drops the samples of r that are within coverageRadius of a sample that this
// controller has in the same series. Remote-written samples are dropped only if their times are
// equal.
func (f *filler) dropCovered(ctx context.Context, r sampleRun, from, to int64) (sampleRun, error) {
	filter := scanFilter{owner: r.labels.Get(nodeLabel), labels: r.labels}
	radius := coverageRadius
	if filter.owner == writtenOwner {
		radius = 0
	}

	err := f.scanSeries(ctx, from-radius, to+radius, filter, func(ours sampleRun) error {
		if labels.Equal(ours.labels, r.labels) {
			r = r.dropTimes(ours.coveredTimes(radius))
		}
		return nil
	})
	return r, err
}
