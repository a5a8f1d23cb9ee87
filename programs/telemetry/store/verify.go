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
	// countSlack widens the period in which the remote storage counts. It has the leader's dates
	// for readings, which differ a little from this controller's.
	countSlack = 5 * second
	// countSpan is the longest period of one count, so that none outgrows the storage's limits.
	countSpan = 12 * hour

	unverified = "This controller keeps samples that the remote storage has acknowledged"
)

// tally is how much there is of one metric of one owner.
type tally struct {
	series, samples int
	period          interval
}

// verifyRemote looks in the remote storage for what is about to be deleted, since a storage may
// acknowledge samples and then drop them. It returns the owners whose samples have to stay, and
// false if nothing may be deleted.
//
// An owner enters m.Lacking only at the second failure, because a backlog that was sent a moment
// ago may not be visible yet. Its later samples are still compared, since the loss may go on.
func (t *trimmer) verifyRemote(ctx context.Context, v *view, m marks, byCutoff map[int64][]string, unsent []string) (keep []string, ok bool) {
	missing, err := t.findMissing(ctx, v, byCutoff, unsent)
	if err != nil {
		t.problems.set(unverified, fmt.Errorf("they could not be counted: %w", err), "Check the storage's log and its limits for queries. The next attempt is within two hours.")
		return nil, false
	}

	var all interval
	for owner, period := range missing {
		all = all.with(period)
		failedBefore := !t.missing[owner].within(period.From, period.To).empty()
		if failedBefore || !m.Lacking[owner].empty() {
			m.Lacking[owner] = m.Lacking[owner].with(period)
		}
	}
	t.missing = missing

	if len(missing) > 0 {
		err = fmt.Errorf("it does not show all of those from %s to %s UTC", date(all.From), date(all.To))
	}
	t.problems.set(unverified, err, "Check the storage's log, and its limits for labels, series and the age of samples.")
	keep = slices.AppendSeq(unsent, maps.Keys(m.Lacking))
	return slices.AppendSeq(keep, maps.Keys(missing)), true
}

// findMissing returns, by owner, the period in which the remote storage has less than this controller.
func (t *trimmer) findMissing(ctx context.Context, v *view, byCutoff map[int64][]string, unsent []string) (map[string]interval, error) {
	owners := map[string]bool{writtenOwner: true}
	for _, owner := range v.owners() {
		owners[owner] = true
	}
	for _, owner := range unsent {
		delete(owners, owner)
	}

	missing := map[string]interval{}
	start := max(t.progress.overview().Start, t.horizon()) + 1
	for cutoff, names := range byCutoff {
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

// compareMetric adds to missing what the remote storage lacks of one metric in a period.
func (t *trimmer) compareMetric(ctx context.Context, v *view, name string, period interval, owners map[string]bool, missing map[string]interval) error {
	m := t.progress.overview()
	sinceDeletion := max(period.From, m.Cut[name]+1)
	firstToCount := func(owner string) int64 {
		// Each controller derives the other series by itself, so theirs need not equal the leader's.
		isDelivered := owner == writtenOwner || readingsOf(owner).only(name) && !v.hides(owner, name)
		switch lacking := m.Lacking[owner]; {
		case !owners[owner] || !isDelivered:
			return math.MaxInt64
		case !lacking.empty():
			return max(sinceDeletion, lacking.To+1)
		}
		return period.From
	}
	local, err := t.countLocal(ctx, name, period, firstToCount)
	if err != nil {
		return err
	}

	// Most owners are counted together, since the last deletion. A backlog begins before that.
	byStart := map[int64][]string{}
	for owner, held := range local {
		from := min(sinceDeletion, held.period.From/minute*minute)
		byStart[from] = append(byStart[from], owner)
	}

	for from, group := range byStart {
		remote, err := t.countRemote(ctx, v, name, interval{from - countSlack, period.To + countSlack}, group)
		if err != nil {
			return err
		}
		for _, owner := range group {
			if held := local[owner]; remote[owner].series < held.series || remote[owner].samples < held.samples {
				missing[owner] = missing[owner].with(held.period)
			}
		}
	}
	return nil
}

// countLocal counts a metric by owner. It leaves out what a sound storage need not count: NaN,
// which includes staleness markers, and what deduplication to one sample a second removes.
func (s *Store) countLocal(ctx context.Context, name string, period interval, firstToCount func(owner string) int64) (map[string]tally, error) {
	q, err := s.db.Querier(period.From, period.To)
	if err != nil {
		return nil, err
	}
	defer q.Close()

	out := map[string]tally{}
	var it chunkenc.Iterator
	set := q.Select(ctx, false, nil, equal(nameLabel, name))
	for set.Next() {
		owner := set.At().Labels().Get(nodeLabel)
		next := firstToCount(owner)
		if next > period.To {
			continue
		}

		sum := out[owner]
		for it = set.At().Iterator(it); it.Next() == chunkenc.ValFloat; {
			if at, value := it.At(); next <= at && at <= period.To && !math.IsNaN(value) {
				sum.samples++
				sum.period = sum.period.with(interval{at, at})
				next = at + second
			}
		}
		if err := cmp.Or(it.Err(), ctx.Err()); err != nil {
			return nil, err
		}
		if sum.samples > out[owner].samples {
			sum.series++
			out[owner] = sum
		}
	}
	return out, set.Err()
}

// countRemote counts a metric of some owners in the remote storage. It asks for many owners at
// once, and in parts if that exceeds a limit of the storage.
func (s *Store) countRemote(ctx context.Context, v *view, name string, period interval, owners []string) (map[string]tally, error) {
	out := map[string]tally{}
	if len(owners) > ownersPerSelector && s.queryCounts(ctx, v, period, out, equal(nameLabel, name)) == nil {
		return out, nil
	}

	ids := slices.Clone(owners)
	if i := slices.Index(ids, writtenOwner); i >= 0 {
		ids[i] = "" // such series are sent without an owner
	}
	for some := range slices.Chunk(ids, ownersPerSelector) {
		if err := s.queryCounts(ctx, v, period, out, equal(nameLabel, name), oneOf(labels.MatchRegexp, nodeLabel, some)); err != nil {
			return nil, err
		}
	}
	return out, nil
}

// queryCounts sets the tallies of the owners that a selector finds in the remote storage.
func (s *Store) queryCounts(ctx context.Context, v *view, period interval, out map[string]tally, selector ...*labels.Matcher) error {
	for _, operator := range []string{"count", "sum"} {
		query := fmt.Sprintf("%s by (%s) (count_over_time(%s[%ds]))", operator, nodeLabel, selectorText(selector), (period.To-period.From)/second+1)
		var data results
		partial, err := s.ask(ctx, v, "query", url.Values{"query": {query}, "time": {model.Time(period.To).String()}}, &data)
		if err != nil || partial {
			return cmp.Or(err, errPartial)
		}

		for _, r := range data.Result {
			owner := cmp.Or(r.Metric[nodeLabel], writtenOwner)
			found := out[owner]
			switch {
			case r.Value == nil:
				return errForeign
			case operator == "count":
				found.series = int(r.Value.Value)
			default:
				found.samples = int(r.Value.Value)
			}
			out[owner] = found
		}
	}
	return nil
}
