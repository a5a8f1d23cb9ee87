package store

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/storage"
	"github.com/prometheus/prometheus/util/annotations"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
)

// maxSelected bounds the series of one query.
const maxSelected = 500_000

// Querier returns the querier for rules. It reads all series on this controller, and never waits
// for remote storage.
func (s *Store) Querier(from, to int64) (storage.Querier, error) {
	return s.newQuerier(fleet.Scope{All: true}, from, to, true)
}

// Queryable returns the series of the machines in scope. Remote-written series need scope.All.
// Recorded series that belong to no machine also need a grant on every source. Samples that this
// controller has deleted are read from the remote storage.
func (s *Store) Queryable(scope fleet.Scope) storage.Queryable {
	return storage.QueryableFunc(func(from, to int64) (storage.Querier, error) {
		return s.newQuerier(scope, from, to, false)
	})
}

// querier is a storage.Querier that applies one reader's scope, and attaches the roster's labels to
// the stored series.
type querier struct {
	store *Store
	view  *view
	scope fleet.Scope
	// readsAll is true if the scope includes every machine and every device.
	readsAll bool
	local    storage.Querier
	chunks   storage.ChunkQuerier // nil until a long period is selected
	from, to int64
	// seriesCount counts the selected series, up to maxSelected.
	seriesCount int
	// hidesPast is true if some samples of the period belong to a machine's former customer, and
	// the reader may not see them.
	hidesPast bool
	forRules  bool

	// readsRemote is false for rules, and after the remote storage has failed.
	readsRemote bool
	// remoteSamples counts the samples read from the remote storage, up to maxReadBack.
	remoteSamples int
	warnings      annotations.Annotations
}

func (s *Store) newQuerier(scope fleet.Scope, from, to int64, forRules bool) (storage.Querier, error) {
	local, err := s.db.Querier(from, to)
	if err != nil {
		return nil, err
	}

	v := s.view.Load()
	q := &querier{store: s, view: v, scope: scope, readsAll: v.ReadsAll(scope), local: local, from: from, to: to, forRules: forRules, readsRemote: !forRules}
	q.hidesPast = q.hidesPastSince(from)
	return q, nil
}

func (q *querier) Close() error {
	if q.chunks == nil {
		return q.local.Close()
	}
	return errors.Join(q.local.Close(), q.chunks.Close())
}

// splitSelector holds a selector's matchers in two groups: those on labels from the roster, and
// those on labels that are stored in the tsdb.
type splitSelector struct {
	roster, stored []*labels.Matcher
	// owners holds the IDs of the owners that may have matching series. If it is nil, all series
	// are filtered.
	owners []string
}

func (q *querier) splitMatchers(matchers []*labels.Matcher) splitSelector {
	sel := splitSelector{owners: q.candidateOwners(matchers)}
	for _, m := range matchers {
		if isRosterLabel(m.Name) || m.Name == classLabel {
			sel.roster = append(sel.roster, m)
		} else {
			sel.stored = append(sel.stored, m)
		}
	}

	// Exclude the ledger, unless a matcher already does.
	if !slices.ContainsFunc(matchers, func(m *labels.Matcher) bool { return m.Name == nameLabel && !m.Matches(ledgerName) }) {
		sel.stored = append(sel.stored, labels.MustNewMatcher(labels.MatchNotEqual, nameLabel, ledgerName))
	}
	return sel
}

// visibleSeries returns a stored series as the reader sees it, or nil if the reader may not see it
// or did not ask for it. Every series that is read passes through here.
func (q *querier) visibleSeries(b *labels.ScratchBuilder, sel splitSelector, s storage.Series) storage.Series {
	owner := s.Labels().Get(nodeLabel)
	name := s.Labels().Get(nameLabel)
	ownerLabels, known := q.view.ownerLabels(b, owner)
	// Hide a series whose owner is outside the scope or no longer in the roster. A recorded series
	// about no machine may be computed from any device, so it is only for readers who may see them
	// all.
	if !q.scope.Has(owner) || isRealOwner(owner) && !known || owner == recordedOwner && !q.readsAll || q.view.hidesMetric(owner, name) {
		return nil
	}

	if q.hidesPast && q.hasHiddenPast(q.view.Machine(owner), q.from) {
		if s = q.withoutHiddenPast(s, q.view.Machine(owner)); s == nil {
			return nil
		}
	}

	// End the up series of a device whose presence has become unknown.
	if isPollStateMetric(name) {
		if m := q.view.Agentless.Device(owner); m != nil && m.GetPresence() == fleetv1.Presence_PRESENCE_UNSPECIFIED && m.GetSince() <= q.to {
			s = endedSeries{s, m.GetSince()}
		}
	}

	if fullLabels := visibleLabels(b, s.Labels(), ownerLabels); matchesAll(fullLabels, sel.roster) {
		return relabelledSeries{s, fullLabels}
	}
	return nil
}

// eachLocalSeries calls visit for each matching series on this controller.
func (q *querier) eachLocalSeries(ctx context.Context, hints storage.SelectHints, sel splitSelector, visit func(storage.Series) error) error {
	hints.Limit = 0 // the tsdb would also count the series that are filtered out here
	if q.hidesPast {
		hints.Func = "" // read the samples too, since their times decide whether a series is shown
	}
	horizon := q.store.retentionHorizon()
	// A PromQL function skips the samples outside its range by itself.
	hints.DisableTrimming = hints.Func != "" && hints.Start >= horizon
	if hints.Start = max(hints.Start, horizon); hints.Start > hints.End {
		return nil
	}

	var lookups [][]*labels.Matcher
	if sel.owners == nil {
		lookups = append(lookups, sel.stored)
	}
	for group := range slices.Chunk(sel.owners, ownersPerLookup) {
		ownerMatcher, err := ownersMatcher(group)
		if err != nil {
			return err
		}
		lookups = append(lookups, append(slices.Clone(sel.stored), ownerMatcher))
	}

	b := labels.NewScratchBuilder(8)
	for _, matchers := range lookups {
		set := q.selectLocal(ctx, &hints, matchers)
		for set.Next() && ctx.Err() == nil {
			if s := q.visibleSeries(&b, sel, set.At()); s != nil {
				if err := visit(s); err != nil {
					return err
				}
			}
		}
		if err := set.Err(); err != nil {
			return err
		}
	}
	return ctx.Err()
}

// Select returns the matching series, from this controller and from the remote storage.
func (q *querier) Select(ctx context.Context, sorted bool, hints *storage.SelectHints, matchers ...*labels.Matcher) storage.SeriesSet {
	if hints == nil {
		hints = &storage.SelectHints{Start: q.from, End: q.to}
	}

	sel := q.splitMatchers(matchers)
	out := &seriesList{}
	needsSamples := hints.Func != "series"
	addRemote := func(period interval) bool {
		return q.tryRemote(period, func() error {
			found, err := q.readBack(ctx, sel, period, needsSamples)
			out.remaining = append(out.remaining, found...)
			sorted = sorted || len(found) > 0
			return err
		})
	}

	// Read from the remote storage the periods that this controller has deleted or never had. Then
	// add the local series.
	older, trimmed := q.remotePeriods(hints.Start, hints.End, needsSamples)
	localParts := []storage.SelectHints{*hints}
	if addRemote(trimmed) && needsSamples {
		// Skip the local samples that remain in the trimmed period. They would count twice, since
		// the remote storage has them with another controller's timestamps.
		localParts = []storage.SelectHints{{Start: hints.Start, End: trimmed.From - 1}, {Start: trimmed.To + 1, End: hints.End}}
		sorted = true
	}
	addRemote(older)

	for _, part := range localParts {
		err := q.eachLocalSeries(ctx, part, sel, func(s storage.Series) error {
			if q.seriesCount++; q.seriesCount > maxSelected {
				return fmt.Errorf("the query selects more than %d series", maxSelected)
			}
			out.remaining = append(out.remaining, s)
			return nil
		})
		if err != nil {
			return storage.ErrSeriesSet(err)
		}
	}

	out.warnings = maps.Clone(q.warnings)
	if sorted {
		out.sortAndMerge()
	}
	return out
}

func (q *querier) LabelNames(ctx context.Context, _ *storage.LabelHints, matchers ...*labels.Matcher) ([]string, annotations.Annotations, error) {
	return q.listLabels(ctx, "", matchers)
}

func (q *querier) LabelValues(ctx context.Context, name string, _ *storage.LabelHints, matchers ...*labels.Matcher) ([]string, annotations.Annotations, error) {
	return q.listLabels(ctx, name, matchers)
}

// listLabels returns the values that a label has in the matching series. If label is empty, it
// returns the names of their labels.
func (q *querier) listLabels(ctx context.Context, label string, matchers []*labels.Matcher) (_ []string, _ annotations.Annotations, err error) {
	found := map[string]bool{}
	sel := q.splitMatchers(matchers)
	seesEverything := q.scope.All && q.readsAll && !q.hidesPast
	collect := func(s storage.Series) error {
		found[s.Labels().Get(label)] = true
		if label == "" {
			s.Labels().Range(func(l labels.Label) { found[l.Name] = true })
		}
		return nil
	}

	// unchecked collects the answers that are not filtered by scope, which only a reader who sees
	// everything gets.
	var unchecked []string
	if label == nameLabel && len(matchers) == 0 && seesEverything { // query editors ask this whenever they open
		unchecked, _, err = q.local.LabelValues(ctx, label, nil)
		unchecked = slices.DeleteFunc(slices.Clone(unchecked), func(n string) bool { return n == ledgerName })
	} else {
		err = q.eachLocalSeries(ctx, storage.SelectHints{Start: q.from, End: q.to, Func: "series"}, sel, collect)
	}

	older, trimmed := q.remotePeriods(q.from, q.to, false)
	q.tryRemote(older.extendedBy(trimmed), func() error {
		switch {
		case isRosterLabel(label) && len(matchersOn(matchers, nameLabel)) == 0:
			// This controller keeps every owner's presence, so it has all values of the roster's
			// labels.
			return nil
		case seesEverything && !isRosterLabel(label):
			// Ask only for the labels, since the series may be too many for one answer.
			more, err := q.listRemoteLabels(ctx, label, matchers, older.extendedBy(trimmed))
			unchecked = append(unchecked, more...)
			return err
		}
		more, err := q.readBack(ctx, sel, older.extendedBy(trimmed), false)
		for _, s := range more {
			_ = collect(s) // it never fails
		}
		return err
	})

	for _, text := range unchecked {
		found[strings.Clone(text)] = true // text may point into a memory-mapped file
	}
	delete(found, "")
	return slices.Sorted(maps.Keys(found)), q.warnings, err
}

type relabelledSeries struct {
	storage.Series
	labels labels.Labels
}

func (s relabelledSeries) Labels() labels.Labels { return s.labels }

// seriesList is a storage.SeriesSet over a slice.
type seriesList struct {
	current   storage.Series
	remaining []storage.Series
	warnings  annotations.Annotations
}

// sortAndMerge sorts the series by their labels, and merges those that have the same labels.
func (l *seriesList) sortAndMerge() {
	slices.SortFunc(l.remaining, func(a, b storage.Series) int { return labels.Compare(a.Labels(), b.Labels()) })
	merged := l.remaining[:0]
	for _, s := range l.remaining {
		if last := len(merged) - 1; last >= 0 && labels.Equal(merged[last].Labels(), s.Labels()) {
			merged[last] = storage.ChainedSeriesMerge(merged[last], s)
		} else {
			merged = append(merged, s)
		}
	}
	l.remaining = merged
}

func (l *seriesList) Next() bool {
	if len(l.remaining) == 0 {
		return false
	}
	l.current = l.remaining[0]
	l.remaining = l.remaining[1:]
	return true
}

func (l *seriesList) At() storage.Series                { return l.current }
func (l *seriesList) Err() error                        { return nil }
func (l *seriesList) Warnings() annotations.Annotations { return l.warnings }
