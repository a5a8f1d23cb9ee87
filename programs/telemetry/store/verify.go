package store

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"net/url"
	"slices"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/tsdb/chunkenc"
)

const (
	// countSlack widens the period in which the remote storage counts samples. The storage has the
	// leader's timestamps for readings, which differ a little from this controller's.
	countSlack = 5 * second
	// countSpan is the longest period of one counting query, so that no query exceeds the storage's
	// limits.
	countSpan = 12 * hour

	unverifiedProblem = "This controller keeps samples that the remote storage has acknowledged"
)

// sampleTally counts one owner's series and samples of one metric.
type sampleTally struct {
	series, samples int
	// period runs from the first counted sample to the last.
	period interval
}

// verifyRemote checks that the remote storage has the samples that are about to be deleted, since a
// storage may acknowledge samples and then drop them. It returns the owners whose samples have to
// stay. ok is false if nothing may be deleted.
//
// An owner is added to progress.Lacking only at its second failed check, because a backlog that was
// sent a moment ago may not be visible yet. The owner's later samples are still checked, since the
// loss may go on.
func (t *trimmer) verifyRemote(ctx context.Context, v *view, progress forwardProgress, metricsByCutoff map[int64][]string, unsentOwners []string) (sparedOwners []string, ok bool) {
	missing, err := t.findMissing(ctx, v, metricsByCutoff, unsentOwners)
	if err != nil {
		t.problems.set(unverifiedProblem, fmt.Errorf("they could not be counted: %w", err), "Check the storage's log and its limits for queries. The next attempt is within two hours.")
		return nil, false
	}

	var gap interval
	for owner, period := range missing {
		gap = gap.extendedBy(period)
		failedBefore := !t.lastMissing[owner].clampTo(period.From, period.To).isEmpty()
		if failedBefore || !progress.Lacking[owner].isEmpty() {
			progress.Lacking[owner] = progress.Lacking[owner].extendedBy(period)
		}
	}
	t.lastMissing = missing

	if len(missing) > 0 {
		err = fmt.Errorf("it does not show all of those from %s to %s UTC", formatTime(gap.From), formatTime(gap.To))
	}
	t.problems.set(unverifiedProblem, err, "Check the storage's log, and its limits for labels, series and the age of samples.")
	sparedOwners = slices.AppendSeq(unsentOwners, maps.Keys(progress.Lacking))
	return slices.AppendSeq(sparedOwners, maps.Keys(missing)), true
}

// findMissing returns, by owner, the period in which the remote storage has fewer samples than this
// controller. It skips the unsentOwners.
func (t *trimmer) findMissing(ctx context.Context, v *view, metricsByCutoff map[int64][]string, unsentOwners []string) (map[string]interval, error) {
	owners := map[string]bool{writtenOwner: true}
	for _, owner := range v.ownerIDs() {
		owners[owner] = true
	}
	for _, owner := range unsentOwners {
		delete(owners, owner)
	}

	missing := map[string]interval{}
	start := max(t.progress.peek().Start, t.retentionHorizon()) + 1
	for cutoff, names := range metricsByCutoff {
		for _, name := range names {
			for to := cutoff; to >= start; to -= countSpan {
				period := interval{max(start, to-countSpan+1), to}
				if err := t.compareMetric(ctx, v, name, period, owners, missing); err != nil {
					return nil, err
				}
			}
		}
	}
	return missing, nil
}

// compareMetric counts one metric's samples in a period, here and in the remote storage. For each
// of the owners that has fewer there, it adds the affected period to missing.
func (t *trimmer) compareMetric(ctx context.Context, v *view, name string, period interval, owners map[string]bool, missing map[string]interval) error {
	progress := t.progress.peek()
	sinceDeletion := max(period.From, progress.Cut[name]+1)

	// countFrom returns the time from which an owner's samples are counted, or math.MaxInt64 to
	// skip the owner.
	countFrom := func(owner string) int64 {
		// Only delivered series are compared. Each controller derives the other series by itself,
		// so its samples need not equal those that the leader has forwarded.
		isDelivered := owner == writtenOwner || selectDelivered(owner).acceptsName(name) && !v.hidesMetric(owner, name)
		switch lacking := progress.Lacking[owner]; {
		case !owners[owner] || !isDelivered:
			return math.MaxInt64
		case !lacking.isEmpty():
			return max(sinceDeletion, lacking.To+1)
		}
		return period.From
	}
	local, err := t.countLocal(ctx, name, period, countFrom)
	if err != nil {
		return err
	}

	// Group the owners by the start of their samples, with one remote count for each group. For
	// most owners that is the last deletion, but a backlog begins earlier.
	ownersByStart := map[int64][]string{}
	for owner, tally := range local {
		from := min(sinceDeletion, tally.period.From/minute*minute)
		ownersByStart[from] = append(ownersByStart[from], owner)
	}

	for from, group := range ownersByStart {
		remote, err := t.countRemote(ctx, v, name, interval{from - countSlack, period.To + countSlack}, group)
		if err != nil {
			return err
		}
		for _, owner := range group {
			if tally := local[owner]; remote[owner].series < tally.series || remote[owner].samples < tally.samples {
				missing[owner] = missing[owner].extendedBy(tally.period)
			}
		}
	}
	return nil
}

// countLocal counts a metric's local samples by owner. It leaves out the samples that a working
// storage may not count: NaNs, which include staleness markers, and samples less than a second
// after the previous one, which deduplication removes.
func (s *Store) countLocal(ctx context.Context, name string, period interval, countFrom func(owner string) int64) (map[string]sampleTally, error) {
	q, err := s.db.Querier(period.From, period.To)
	if err != nil {
		return nil, err
	}
	defer q.Close()

	out := map[string]sampleTally{}
	var it chunkenc.Iterator
	set := q.Select(ctx, false, nil, equalMatcher(nameLabel, name))
	for set.Next() {
		owner := set.At().Labels().Get(nodeLabel)
		next := countFrom(owner)
		if next > period.To {
			continue
		}

		tally := out[owner]
		for it = set.At().Iterator(it); it.Next() == chunkenc.ValFloat; {
			if at, value := it.At(); next <= at && at <= period.To && !math.IsNaN(value) {
				tally.samples++
				tally.period = tally.period.extendedBy(interval{at, at})
				next = at + second
			}
		}
		if err := cmp.Or(it.Err(), ctx.Err()); err != nil {
			return nil, err
		}
		if tally.samples > out[owner].samples {
			tally.series++
			out[owner] = tally
		}
	}
	return out, set.Err()
}

// countRemote counts a metric's samples in the remote storage, by owner. For many owners it first
// tries one query for all series. If the storage refuses that, it asks for the owners in groups.
func (s *Store) countRemote(ctx context.Context, v *view, name string, period interval, owners []string) (map[string]sampleTally, error) {
	out := map[string]sampleTally{}
	if len(owners) > ownersPerSelector && s.queryCounts(ctx, v, period, out, equalMatcher(nameLabel, name)) == nil {
		return out, nil
	}

	ids := slices.Clone(owners)
	if i := slices.Index(ids, writtenOwner); i >= 0 {
		ids[i] = "" // remote-written series are forwarded without an owner
	}
	for group := range slices.Chunk(ids, ownersPerSelector) {
		if err := s.queryCounts(ctx, v, period, out, equalMatcher(nameLabel, name), regexpMatcher(labels.MatchRegexp, nodeLabel, group)); err != nil {
			return nil, err
		}
	}
	return out, nil
}

// queryCounts counts the series and samples that a selector finds in the remote storage, and stores
// the counts in out by owner.
func (s *Store) queryCounts(ctx context.Context, v *view, period interval, out map[string]sampleTally, selector ...*labels.Matcher) error {
	for _, operator := range []string{"count", "sum"} {
		query := fmt.Sprintf("%s by (%s) (count_over_time(%s[%ds]))", operator, nodeLabel, selectorText(selector), (period.To-period.From)/second+1)
		var answer queryAnswer
		partial, err := s.callRemoteAPI(ctx, v, "query", url.Values{"query": {query}, "time": {model.Time(period.To).String()}}, &answer)
		if err != nil || partial {
			return cmp.Or(err, errPartial)
		}

		for _, r := range answer.Result {
			owner := cmp.Or(r.Metric[nodeLabel], writtenOwner)
			tally := out[owner]
			switch {
			case r.Value == nil:
				return errForeignSeries
			case operator == "count":
				tally.series = int(r.Value.Value)
			default:
				tally.samples = int(r.Value.Value)
			}
			out[owner] = tally
		}
	}
	return nil
}
