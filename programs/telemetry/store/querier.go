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

// Querier reads all series on this controller, and never waits for remote storage.
func (s *Store) Querier(from, to int64) (storage.Querier, error) {
	return s.querier(fleet.Scope{All: true}, from, to, true)
}

// Queryable reads the series of the machines in scope. Remote-written series need
// scope.All. Recorded series of no machine also need a grant on every source. Samples
// that this controller no longer has come from the remote storage.
func (s *Store) Queryable(scope fleet.Scope) storage.Queryable {
	return storage.QueryableFunc(func(from, to int64) (storage.Querier, error) {
		return s.querier(scope, from, to, false)
	})
}

type querier struct {
	store    *Store
	view     *view
	scope    fleet.Scope
	readsAll bool
	local    storage.Querier
	chunks   storage.ChunkQuerier // nil until a long period is selected
	from, to int64
	selected int
	// hidesPast tells that some samples of the period belong to a machine's earlier customer.
	hidesPast bool
	forRules  bool

	readsRemote bool
	readSamples int
	warnings    annotations.Annotations
}

func (s *Store) querier(scope fleet.Scope, from, to int64, forRules bool) (storage.Querier, error) {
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

// selector is a set of matchers, divided between the roster and the tsdb.
type selector struct {
	roster, stored []*labels.Matcher
	// owners may have matching series; nil where all series are filtered.
	owners []string
}

func (q *querier) divide(matchers []*labels.Matcher) selector {
	sel := selector{owners: q.candidates(matchers)}
	for _, m := range matchers {
		if fromRoster(m.Name) || m.Name == classLabel {
			sel.roster = append(sel.roster, m)
		} else {
			sel.stored = append(sel.stored, m)
		}
	}
	if !slices.ContainsFunc(matchers, func(m *labels.Matcher) bool { return m.Name == nameLabel && !m.Matches(ledgerName) }) {
		sel.stored = append(sel.stored, labels.MustNewMatcher(labels.MatchNotEqual, nameLabel, ledgerName))
	}
	return sel
}

// show returns a stored series as the reader sees it, or nil if the reader may not
// see it or did not ask for it. Every series that is read passes through here.
func (q *querier) show(b *labels.ScratchBuilder, sel selector, s storage.Series) storage.Series {
	owner := s.Labels().Get(nodeLabel)
	name := s.Labels().Get(nameLabel)
	own, known := q.view.owner(b, owner)
	if !q.scope.Has(owner) || isMachine(owner) && !known || owner == recordedOwner && !q.readsAll || q.view.hides(owner, name) {
		return nil
	}
	if q.hidesPast && q.movedSince(q.view.Machine(owner), q.from) {
		if s = q.withoutHiddenPast(s, q.view.Machine(owner)); s == nil {
			return nil
		}
	}
	if followsState(name) {
		if m := q.view.Agentless.Device(owner); m != nil && m.GetPresence() == fleetv1.Presence_PRESENCE_UNSPECIFIED && m.GetSince() <= q.to {
			s = ended{s, m.GetSince()}
		}
	}
	if all := shown(b, s.Labels(), own); matches(all, sel.roster) {
		return relabelled{s, all}
	}
	return nil
}

// each visits the matching series on this controller.
func (q *querier) each(ctx context.Context, hints storage.SelectHints, sel selector, visit func(storage.Series) error) error {
	hints.Limit = 0 // it would count series that are filtered out
	if q.hidesPast {
		hints.Func = "" // the times of the samples decide whether a series is shown
	}
	horizon := q.store.horizon()
	// A PromQL function skips the samples outside its range by itself.
	hints.DisableTrimming = hints.Func != "" && hints.Start >= horizon
	if hints.Start = max(hints.Start, horizon); hints.Start > hints.End {
		return nil
	}
	var lookups [][]*labels.Matcher
	if sel.owners == nil {
		lookups = append(lookups, sel.stored)
	}
	for some := range slices.Chunk(sel.owners, ownersPerLookup) {
		owned, err := ownedBy(some)
		if err != nil {
			return err
		}
		lookups = append(lookups, append(slices.Clone(sel.stored), owned))
	}
	b := labels.NewScratchBuilder(8)
	for _, matchers := range lookups {
		set := q.selectLocal(ctx, &hints, matchers)
		for set.Next() && ctx.Err() == nil {
			if s := q.show(&b, sel, set.At()); s != nil {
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

func (q *querier) Select(ctx context.Context, sorted bool, hints *storage.SelectHints, matchers ...*labels.Matcher) storage.SeriesSet {
	if hints == nil {
		hints = &storage.SelectHints{Start: q.from, End: q.to}
	}
	sel := q.divide(matchers)
	out := &seriesList{}
	samples := hints.Func != "series"
	read := func(i interval) bool {
		return q.fromRemote(i, func() error {
			found, err := q.readBack(ctx, sel, i, samples)
			out.rest = append(out.rest, found...)
			sorted = sorted || len(found) > 0
			return err
		})
	}
	older, trimmed := q.missing(hints.Start, hints.End, samples)
	local := []storage.SelectHints{*hints}
	if read(trimmed) && samples {
		// What is left here of that period would count twice, since controllers date samples differently.
		local = []storage.SelectHints{{Start: hints.Start, End: trimmed.From - 1}, {Start: trimmed.To + 1, End: hints.End}}
		sorted = true
	}
	read(older)
	for _, part := range local {
		err := q.each(ctx, part, sel, func(s storage.Series) error {
			if q.selected++; q.selected > maxSelected {
				return fmt.Errorf("the query selects more than %d series", maxSelected)
			}
			out.rest = append(out.rest, s)
			return nil
		})
		if err != nil {
			return storage.ErrSeriesSet(err)
		}
	}
	out.warnings = maps.Clone(q.warnings)
	if sorted {
		out.sort()
	}
	return out
}

func (q *querier) LabelNames(ctx context.Context, _ *storage.LabelHints, matchers ...*labels.Matcher) ([]string, annotations.Annotations, error) {
	return q.distinct(ctx, "", matchers)
}

func (q *querier) LabelValues(ctx context.Context, name string, _ *storage.LabelHints, matchers ...*labels.Matcher) ([]string, annotations.Annotations, error) {
	return q.distinct(ctx, name, matchers)
}

// distinct lists the values that a label has in the matching series, or without a label, their labels.
func (q *querier) distinct(ctx context.Context, label string, matchers []*labels.Matcher) (_ []string, _ annotations.Annotations, err error) {
	found := map[string]bool{}
	sel := q.divide(matchers)
	all := q.scope.All && q.readsAll && !q.hidesPast
	note := func(s storage.Series) error {
		found[s.Labels().Get(label)] = true
		if label == "" {
			s.Labels().Range(func(l labels.Label) { found[l.Name] = true })
		}
		return nil
	}
	var names []string
	if label == nameLabel && len(matchers) == 0 && all { // query editors ask this whenever they open
		names, _, err = q.local.LabelValues(ctx, label, nil)
		names = slices.DeleteFunc(slices.Clone(names), func(n string) bool { return n == ledgerName })
	} else {
		err = q.each(ctx, storage.SelectHints{Start: q.from, End: q.to, Func: "series"}, sel, note)
	}
	older, trimmed := q.missing(q.from, q.to, false)
	q.fromRemote(older.with(trimmed), func() error {
		switch {
		case fromRoster(label) && len(on(matchers, nameLabel)) == 0: // every owner keeps its presence here
			return nil
		case all && !fromRoster(label): // these are few, where the series are too many for one answer
			more, err := q.remoteLabels(ctx, label, matchers, older.with(trimmed))
			names = append(names, more...)
			return err
		}
		more, err := q.readBack(ctx, sel, older.with(trimmed), false)
		for _, s := range more {
			_ = note(s) // it never fails
		}
		return err
	})
	for _, n := range names {
		found[strings.Clone(n)] = true // n may lie in a mapped file
	}
	delete(found, "")
	return slices.Sorted(maps.Keys(found)), q.warnings, err
}

type relabelled struct {
	storage.Series
	labels labels.Labels
}

func (s relabelled) Labels() labels.Labels { return s.labels }

// seriesList is a storage.SeriesSet over a slice.
type seriesList struct {
	at       storage.Series
	rest     []storage.Series
	warnings annotations.Annotations
}

// sort also joins series that have the same labels.
func (l *seriesList) sort() {
	slices.SortFunc(l.rest, func(a, b storage.Series) int { return labels.Compare(a.Labels(), b.Labels()) })
	joined := l.rest[:0]
	for _, s := range l.rest {
		if last := len(joined) - 1; last >= 0 && labels.Equal(joined[last].Labels(), s.Labels()) {
			joined[last] = storage.ChainedSeriesMerge(joined[last], s)
		} else {
			joined = append(joined, s)
		}
	}
	l.rest = joined
}

func (l *seriesList) Next() bool {
	if len(l.rest) == 0 {
		return false
	}
	l.at = l.rest[0]
	l.rest = l.rest[1:]
	return true
}

func (l *seriesList) At() storage.Series                { return l.at }
func (l *seriesList) Err() error                        { return nil }
func (l *seriesList) Warnings() annotations.Annotations { return l.warnings }
