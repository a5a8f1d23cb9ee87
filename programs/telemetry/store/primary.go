package store

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/promql/parser"

	"warren/fleet"
	"warren/fleet/series"
)

const (
	// maxLag is how far the remote storage may be behind and still evaluate queries about the present.
	// In normal operation it is up to two minutes behind.
	maxLag = 3 * minute
	// reportedLag is how far it has to be behind for a problem to be shown.
	reportedLag = 10 * minute
	// A query that reads no further back than present is evaluated by the controller, which
	// also has the samples that are not sent yet.
	present = 15 * minute
	// maxRemoteQuery is about 60,000 IDs. Go's HTTP servers take forms of up to 10 MB.
	maxRemoteQuery = 4 << 20
	// distrustedFor is how long a storage evaluates nothing after it has ignored a scope.
	distrustedFor = 10 * minute
	probeTimeout  = 10 * time.Second

	longQueries = "The remote storage refuses queries that name many machines, so this controller evaluates them"
)

var (
	errForeign  = errors.New("it answered with series that were not asked for")
	errNotShown = errors.New("it does not show the samples that it was sent")
	errUnprobed = errors.New("it has not been checked yet")
	// errUnproven is the result of a probe that had no sample to look for. Such a storage may evaluate
	// queries, but not hold the only copy of samples.
	errUnproven = errors.New("it has not shown a sample yet")
)

// Evaluate has a primary storage evaluate the expression text, whose parsed form is stmt. It returns
// nil if the controller has to evaluate it through Queryable, which warns of any samples that are missing.
func (s *Store) Evaluate(ctx context.Context, scope fleet.Scope, text string, stmt *parser.EvalStmt) (_ parser.Value, warnings []string) {
	v := s.view.Load()
	staysLocal := !v.settings.Remote.Primary || stmt.Expr.Type() != parser.ValueTypeVector
	if staysLocal || s.distrust() != nil || s.hangs() {
		return nil, nil
	}
	from, to := promql.FindMinMaxTime(stmt)
	now := s.now()
	m := s.progress.overview()
	switch {
	case from >= now-present:
		return nil, nil
	case from <= m.Start && s.oldest() < m.Start: // history from before the storage
		return nil, nil
	case min(to, now) > m.sent()+maxLag:
		return nil, nil
	}
	q := &querier{store: s, view: v, scope: scope, readsAll: v.ReadsAll(scope)}
	expr, err := parser.NewParser(parser.Options{}).ParseExpr(text)
	if err != nil || q.hidesPastSince(from) || !q.rewrite(expr) {
		return nil, nil
	}
	start := stmt.Start.UnixMilli()
	end := stmt.End.UnixMilli()
	step := stmt.Interval.Milliseconds()
	// VictoriaMetrics looks back as far as max_lookback at most, and an instant query as far as step.
	lookback := model.Duration(stmt.LookbackDelta).String()
	path := "query"
	form := url.Values{"query": {expr.String()}, "time": {model.Time(end).String()}, "step": {lookback}, "max_lookback": {lookback}}
	if step != 0 {
		path = "query_range"
		form.Set("start", model.Time(start).String())
		form.Set("end", model.Time(end).String())
		form.Set("step", model.Time(step).String())
		form.Del("time")
	}
	var data results
	partial, err := s.ask(ctx, v, path, form, &data)
	if len(form.Get("query")) > 16<<10 && (err == nil || statusOf(err)/100 == 4) {
		s.problems.set(longQueries, err, "For VictoriaMetrics, set -search.maxQueryLen=4MiB.")
	}
	if err != nil {
		return nil, nil
	}
	matrix, err := q.check(expr, data, start, end, step)
	if errors.Is(err, errForeign) {
		s.foreignAt.Store(now)
	}
	if err != nil {
		return nil, nil
	}
	if partial {
		warnings = append(warnings, errPartial.Error())
	}
	if err := q.lacking(m, from, to); err != nil {
		warnings = append(warnings, err.Error())
	}
	if step != 0 {
		slices.SortFunc(matrix, func(a, b promql.Series) int { return labels.Compare(a.Metric, b.Metric) })
		return matrix, warnings
	}
	vector := make(promql.Vector, len(matrix))
	for i, one := range matrix {
		vector[i] = promql.Sample{Metric: one.Metric, T: end, F: one.Floats[0].F}
	}
	return vector, warnings
}

// check refuses an answer that does not fit its query or the reader's scope, and gives its series
// the labels that their owners have now. A sum has no owner, so only its labels can be checked.
func (q *querier) check(expr parser.Expr, data results, start, end, step int64) (promql.Matrix, error) {
	out := promql.Matrix{}
	index := map[string]int{}
	b := labels.NewScratchBuilder(8)
	customers := oneOf(labels.MatchRegexp, "customer", q.customers())
	hidden := sync.OnceValue(q.hiddenLabels)
	showsOthers := func(l labels.Labels) (found bool) {
		l.Range(func(l labels.Label) { found = found || fromRoster(l.Name) && hidden()[l] })
		return found
	}
	owned := keeps(expr, nodeLabel)
	nameless := dropsName(expr)
	dropped := slices.DeleteFunc([]string{deviceLabel, classLabel, "site", "customer", "tags"}, func(l string) bool { return keeps(expr, l) })
	for _, r := range data.Result {
		got := labels.FromMap(r.Metric)
		id := got.Get(nodeLabel)
		l := labels.NewBuilder(got)
		switch own, known := q.view.owner(&b, id); {
		case id == "" && owned && !q.readsAll, id != "" && !q.scope.Has(id):
			return nil, errForeign
		case id == "" && q.scope.Confined() && !customers.Matches(got.Get("customer")):
			return nil, errForeign
		case id == "" && q.scope.Confined() && showsOthers(got):
			// The storage need not be at fault: one of the reader's machines may have had that label.
			return nil, errors.New("the answer has a label of machines that the reader may not see")
		case known:
			l.Reset(shown(&b, q.view.stored(got, id), own))
			l.Del(slices.DeleteFunc(slices.Clone(dropped), got.Has)...)
		case id != "":
			continue
		}
		if nameless {
			l.Del(nameLabel)
		}
		one := promql.Series{Metric: l.Labels()}
		if step == 0 && r.Value != nil {
			one.Floats = []promql.FPoint{{T: end, F: float64(r.Value.Value)}}
		}
		for _, p := range r.Values {
			if t := int64(p.Timestamp); step != 0 && start <= t && t <= end && (t-start)%step == 0 {
				one.Floats = append(one.Floats, promql.FPoint{T: t, F: float64(p.Value)})
			}
		}
		// A machine that was renamed or moved has a series for each of its records.
		key := one.Metric.String()
		switch i, again := index[key]; {
		case len(one.Floats) < max(1, len(r.Values)):
			return nil, errors.New("the answer has other times than the query")
		case !again:
			index[key] = len(out)
			out = append(out, one)
		case step == 0:
			return nil, errors.New("the answer has two values for a series")
		default:
			all := slices.Concat(one.Floats, out[i].Floats) // where both have a point, the first stays
			if one.Floats[0].T < out[i].Floats[0].T {
				all = slices.Concat(out[i].Floats, one.Floats)
			}
			slices.SortStableFunc(all, func(a, b promql.FPoint) int { return cmp.Compare(a.T, b.T) })
			out[i].Floats = slices.CompactFunc(all, func(a, b promql.FPoint) bool { return a.T == b.T })
		}
	}
	return out, nil
}

// hiddenLabels is true for the names, sites and other labels that only owners outside the reader's scope have.
func (q *querier) hiddenLabels() map[labels.Label]bool {
	hidden := map[labels.Label]bool{}
	for _, owners := range []map[string]labels.Labels{q.view.labels, q.view.devices.labels} {
		for id, own := range owners {
			outside := !q.scope.Has(id)
			own.Range(func(l labels.Label) {
				soFar, seen := hidden[l]
				hidden[l] = outside && (soFar || !seen)
			})
		}
	}
	return hidden
}

// lacking says if the remote storage lacks samples of a period that the reader may see.
func (q *querier) lacking(m marks, from, to int64) error {
	var all interval
	for owner, lacks := range m.Lacking {
		if q.scope.Has(owner) {
			all = all.with(lacks.within(from, to))
		}
	}
	if all.empty() {
		return nil
	}
	return fmt.Errorf("some samples from %s to %s UTC may be missing, as the remote storage has rejected them or they came too late", date(all.From), date(all.To))
}

// distrust returns why the remote storage may not evaluate queries, or nil.
func (s *Store) distrust() error {
	if ago := s.now() - s.foreignAt.Load(); ago >= 0 && ago < distrustedFor {
		return errForeign
	}
	if err := *s.probed.Load(); !errors.Is(err, errUnproven) {
		return err
	}
	return nil
}

// probe reads back one machine's presence. A storage that answers may not be the one that
// takes the writes, or may have lost them.
func (s *Store) probe(ctx context.Context, v *view) error {
	if !v.settings.Remote.Primary {
		return errUnprobed
	}
	m := s.progress.overview()
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	// A storage takes a while to show what it has taken.
	to := min(m.sent(), s.now()) - minute
	from := max(to-10*minute, m.Start+1)
	id, written, err := s.presentBetween(ctx, v, from, to-minute)
	if err != nil {
		return err
	}
	if !written {
		from, to = s.now()-minute, s.now()
	}
	data, _, err := s.readRemote(ctx, v, []*labels.Matcher{equal(nameLabel, series.Up), equal(nodeLabel, id)}, from, to)
	switch {
	case os.IsTimeout(err):
		s.hungAt.Store(s.now())
		return errors.New("it does not answer in time")
	case err != nil:
		return err
	case slices.ContainsFunc(data.Result, func(r result) bool { return r.Metric[nodeLabel] != id }):
		return errForeign
	case written && len(data.Result) == 0 && m.Lacking[id].within(from, to).empty():
		return errNotShown
	case !written && errors.Is(*s.probed.Load(), errNotShown): // nothing has shown that it is mended
		return errNotShown
	case !written:
		return errUnproven
	}
	return nil
}

// presentBetween finds a machine of whose presence this controller has a sample in a period. If there is
// none, it returns an ID that no machine has.
func (s *Store) presentBetween(ctx context.Context, v *view, from, to int64) (id string, found bool, err error) {
	for _, id := range v.ids {
		err := s.scan(ctx, from, to, metricOf(id, series.Up), func(run) error {
			found = true
			return nil
		})
		if found || err != nil {
			return id, found, err
		}
	}
	return "-", false, nil
}

// PrimaryFails reports whether there is a primary storage that is at fault.
func (s *Store) PrimaryFails() bool { return len(s.primaryProblems()) > 0 }

// primaryProblems lists what is wrong with a primary storage.
func (s *Store) primaryProblems() (out []string) {
	if !s.view.Load().settings.Remote.Primary {
		return nil
	}
	if err := s.distrust(); err != nil && !errors.Is(err, errUnprobed) {
		out = append(out, fmt.Sprintf("The remote storage cannot answer queries: %v. Charts may lack older samples; alerts go on. Check it, and warren storage show.", err))
	}
	if m := s.progress.overview(); m.Start != 0 && s.now()-m.sent() > reportedLag {
		out = append(out, fmt.Sprintf("The remote storage has no samples since %s UTC. The controllers keep them for the retention, and the leader sends them when it can. The leader's status says why it cannot.", date(m.sent())))
	}
	return out
}
