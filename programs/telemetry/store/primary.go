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
	// maxLag is how far the remote storage may lag behind the end of a query and still evaluate it.
	// In normal operation the lag is up to two minutes.
	maxLag = 3 * minute
	// reportedLag is the lag from which a problem is shown.
	reportedLag = 10 * minute
	// A query that reads no further back than recentPeriod is evaluated by the controller, which
	// also has the samples that are not sent yet.
	recentPeriod = 15 * minute
	// maxRemoteQuery limits the bytes of IDs in a query, to about 60,000 IDs. Go's HTTP servers
	// accept forms of up to 10 MB.
	maxRemoteQuery = 4 << 20
	// distrustPeriod is how long a storage gets no queries to evaluate after it has ignored a
	// scope.
	distrustPeriod = 10 * minute
	probeTimeout   = 10 * time.Second

	longQueriesProblem = "The remote storage refuses queries that name many machines, so this controller evaluates them"
)

var (
	errForeignSeries   = errors.New("it answered with series that were not asked for")
	errSamplesNotShown = errors.New("it does not show the samples that it was sent")
	errUnprobed        = errors.New("it has not been checked yet")
	// errUnproven is the result of a probe that had no sample to look for. Such a storage may
	// evaluate queries, but must not hold the only copy of any sample.
	errUnproven = errors.New("it has not shown a sample yet")
)

// Evaluate asks the primary remote storage to evaluate the expression text, whose parsed form is
// stmt. It returns nil if the controller has to evaluate the expression itself. The caller then
// reads from Queryable, which warns of any missing samples.
func (s *Store) Evaluate(ctx context.Context, scope fleet.Scope, text string, stmt *parser.EvalStmt) (_ parser.Value, warnings []string) {
	v := s.view.Load()
	staysLocal := !v.settings.Remote.Primary || stmt.Expr.Type() != parser.ValueTypeVector
	if staysLocal || s.distrustReason() != nil || s.timedOutRecently() {
		return nil, nil
	}

	from, to := promql.FindMinMaxTime(stmt)
	now := s.now()
	progress := s.progress.peek()
	switch {
	case from >= now-recentPeriod:
		return nil, nil
	case from <= progress.Start && s.oldestTime() < progress.Start:
		// The query needs local samples from before forwarding began.
		return nil, nil
	case min(to, now) > progress.forwardedUntil()+maxLag:
		// The remote storage has not been sent the end of the query's period yet.
		return nil, nil
	}

	q := &querier{store: s, view: v, scope: scope, readsAll: v.ReadsAll(scope)}
	// Parse the text again, because confineExpr changes the expression in place.
	expr, err := parser.NewParser(parser.Options{}).ParseExpr(text)
	if err != nil || q.hidesPastSince(from) || !q.confineExpr(expr) {
		return nil, nil
	}

	start := stmt.Start.UnixMilli()
	end := stmt.End.UnixMilli()
	step := stmt.Interval.Milliseconds()
	// VictoriaMetrics looks back for a sample no further than max_lookback. For an instant query it
	// looks back as far as step.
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

	var answer queryAnswer
	partial, err := s.callRemoteAPI(ctx, v, path, form, &answer)
	// Report whether the storage accepts queries above VictoriaMetrics' default limit of 16 KiB.
	if len(form.Get("query")) > 16<<10 && (err == nil || statusOf(err)/100 == 4) {
		s.problems.set(longQueriesProblem, err, "For VictoriaMetrics, set -search.maxQueryLen=4MiB.")
	}
	if err != nil {
		return nil, nil
	}

	matrix, err := q.checkAnswer(expr, answer, start, end, step)
	if errors.Is(err, errForeignSeries) {
		s.lastScopeBreach.Store(now)
	}
	if err != nil {
		return nil, nil
	}

	if partial {
		warnings = append(warnings, errPartial.Error())
	}
	if err := q.gapWarning(progress, from, to); err != nil {
		warnings = append(warnings, err.Error())
	}

	if step != 0 {
		slices.SortFunc(matrix, func(a, b promql.Series) int { return labels.Compare(a.Metric, b.Metric) })
		return matrix, warnings
	}
	vector := make(promql.Vector, len(matrix))
	for i, result := range matrix {
		vector[i] = promql.Sample{Metric: result.Metric, T: end, F: result.Floats[0].F}
	}
	return vector, warnings
}

// checkAnswer converts the remote storage's answer to a matrix, and gives each series the current
// labels of its owner. It returns an error if the answer does not fit the query or the reader's
// scope. An aggregate such as a sum has no owner, so only its labels can be checked.
func (q *querier) checkAnswer(expr parser.Expr, answer queryAnswer, start, end, step int64) (promql.Matrix, error) {
	out := promql.Matrix{}
	indexByLabels := map[string]int{}
	b := labels.NewScratchBuilder(8)
	customers := regexpMatcher(labels.MatchRegexp, "customer", q.customerPatterns())
	hidden := sync.OnceValue(q.hiddenLabels)
	hasHiddenLabel := func(l labels.Labels) (found bool) {
		l.Range(func(l labels.Label) { found = found || isRosterLabel(l.Name) && hidden()[l] })
		return found
	}

	needsOwner := keepsLabel(expr, nodeLabel)
	nameless := dropsName(expr)
	droppedLabels := slices.DeleteFunc([]string{deviceLabel, classLabel, "site", "customer", "tags"}, func(l string) bool { return keepsLabel(expr, l) })

	for _, r := range answer.Result {
		// Check the series' owner against the scope, and attach the owner's current labels.
		received := labels.FromMap(r.Metric)
		id := received.Get(nodeLabel)
		relabelled := labels.NewBuilder(received)
		switch ownerLabels, known := q.view.ownerLabels(&b, id); {
		case id == "" && needsOwner && !q.readsAll, id != "" && !q.scope.Has(id):
			// The series has no owner although it must have one, or has an owner outside the scope.
			return nil, errForeignSeries
		case id == "" && q.scope.Confined() && !customers.Matches(received.Get("customer")):
			// An aggregate names a customer to whom none of the reader's machines belongs.
			return nil, errForeignSeries
		case id == "" && q.scope.Confined() && hasHiddenLabel(received):
			// The storage need not be at fault: one of the reader's machines may have had that label.
			return nil, errors.New("the answer has a label of machines that the reader may not see")
		case known:
			relabelled.Reset(visibleLabels(&b, q.view.storedLabels(received, id), ownerLabels))
			relabelled.Del(slices.DeleteFunc(slices.Clone(droppedLabels), received.Has)...)
		// The owner is not in the roster, for example because it was revoked.
		case id != "":
			continue
		}
		if nameless {
			relabelled.Del(nameLabel)
		}

		// Take the points that lie at the query's times. A step of 0 means an instant query.
		current := promql.Series{Metric: relabelled.Labels()}
		if step == 0 && r.Value != nil {
			current.Floats = []promql.FPoint{{T: end, F: float64(r.Value.Value)}}
		}
		for _, p := range r.Values {
			if t := int64(p.Timestamp); step != 0 && start <= t && t <= end && (t-start)%step == 0 {
				current.Floats = append(current.Floats, promql.FPoint{T: t, F: float64(p.Value)})
			}
		}

		// A machine that was renamed or moved has one series for each set of labels that it has
		// had. Merge them.
		key := current.Metric.String()
		switch i, isDuplicate := indexByLabels[key]; {
		case len(current.Floats) < max(1, len(r.Values)):
			return nil, errors.New("the answer has other times than the query")
		case !isDuplicate:
			indexByLabels[key] = len(out)
			out = append(out, current)
		case step == 0:
			return nil, errors.New("the answer has two values for a series")
		default:
			// Where both series have a point, the series that begins later wins.
			merged := slices.Concat(current.Floats, out[i].Floats)
			if current.Floats[0].T < out[i].Floats[0].T {
				merged = slices.Concat(out[i].Floats, current.Floats)
			}
			slices.SortStableFunc(merged, func(a, b promql.FPoint) int { return cmp.Compare(a.T, b.T) })
			out[i].Floats = slices.CompactFunc(merged, func(a, b promql.FPoint) bool { return a.T == b.T })
		}
	}
	return out, nil
}

// hiddenLabels returns a map that is true for the names, sites and other labels that occur only on
// owners outside the reader's scope.
func (q *querier) hiddenLabels() map[labels.Label]bool {
	hidden := map[labels.Label]bool{}
	for _, labelsByID := range []map[string]labels.Labels{q.view.machineLabels, q.view.devices.labels} {
		for id, ownerLabels := range labelsByID {
			outside := !q.scope.Has(id)
			ownerLabels.Range(func(l labels.Label) {
				hiddenSoFar, seen := hidden[l]
				hidden[l] = outside && (hiddenSoFar || !seen)
			})
		}
	}
	return hidden
}

// gapWarning returns a warning if the remote storage lacks samples that the reader may see between
// from and to. Otherwise it returns nil.
func (q *querier) gapWarning(progress forwardProgress, from, to int64) error {
	var gap interval
	for owner, period := range progress.Lacking {
		if q.scope.Has(owner) {
			gap = gap.extendedBy(period.clampTo(from, to))
		}
	}
	if gap.isEmpty() {
		return nil
	}
	return fmt.Errorf("some samples from %s to %s UTC may be missing, as the remote storage has rejected them or they came too late", formatTime(gap.From), formatTime(gap.To))
}

// distrustReason returns the reason why the remote storage must not evaluate queries, or nil.
func (s *Store) distrustReason() error {
	if ago := s.now() - s.lastScopeBreach.Load(); ago >= 0 && ago < distrustPeriod {
		return errForeignSeries
	}
	if err := *s.probeResult.Load(); !errors.Is(err, errUnproven) {
		return err
	}
	return nil
}

// probePrimary checks the primary storage by reading back one machine's recent warren_up samples. A
// storage that answers queries may not be the one that takes the writes, or may have lost them.
func (s *Store) probePrimary(ctx context.Context, v *view) error {
	if !v.settings.Remote.Primary {
		return errUnprobed
	}

	progress := s.progress.peek()
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()

	// Leave out the newest samples, since a storage takes a while to make samples visible.
	to := min(progress.forwardedUntil(), s.now()) - minute
	from := max(to-10*minute, progress.Start+1)
	id, hasSample, err := s.findPresenceSample(ctx, v, from, to-minute)
	if err != nil {
		return err
	}
	if !hasSample {
		from, to = s.now()-minute, s.now()
	}

	answer, _, err := s.readRawSamples(ctx, v, []*labels.Matcher{equalMatcher(nameLabel, series.Up), equalMatcher(nodeLabel, id)}, from, to)
	switch {
	case os.IsTimeout(err):
		s.lastTimeout.Store(s.now())
		return errors.New("it does not answer in time")
	case err != nil:
		return err
	case slices.ContainsFunc(answer.Result, func(r remoteSeries) bool { return r.Metric[nodeLabel] != id }):
		return errForeignSeries
	case hasSample && len(answer.Result) == 0 && progress.Lacking[id].clampTo(from, to).isEmpty():
		return errSamplesNotShown
	case !hasSample && errors.Is(*s.probeResult.Load(), errSamplesNotShown):
		// Nothing shows that the storage has recovered.
		return errSamplesNotShown
	case !hasSample:
		return errUnproven
	}
	return nil
}

// findPresenceSample returns the ID of a machine for which this controller has a warren_up sample
// in the period. If there is none, it returns an ID that no machine has.
func (s *Store) findPresenceSample(ctx context.Context, v *view, from, to int64) (id string, found bool, err error) {
	for _, id := range v.machineIDs {
		err := s.scanSeries(ctx, from, to, selectMetric(id, series.Up), func(sampleRun) error {
			found = true
			return nil
		})
		if found || err != nil {
			return id, found, err
		}
	}
	return "-", false, nil
}

// PrimaryFails reports whether a primary remote storage is configured and has a problem.
func (s *Store) PrimaryFails() bool { return len(s.primaryProblems()) > 0 }

// primaryProblems lists what is wrong with a primary storage.
func (s *Store) primaryProblems() (out []string) {
	if !s.view.Load().settings.Remote.Primary {
		return nil
	}
	if err := s.distrustReason(); err != nil && !errors.Is(err, errUnprobed) {
		out = append(out, fmt.Sprintf("The remote storage cannot answer queries: %v. Charts may lack older samples; alerts go on. Check it, and warren storage show.", err))
	}
	if progress := s.progress.peek(); progress.Start != 0 && s.now()-progress.forwardedUntil() > reportedLag {
		out = append(out, fmt.Sprintf("The remote storage has no samples since %s UTC. The controllers keep them for the retention, and the leader sends them when it can. The leader's status says why it cannot.", formatTime(progress.forwardedUntil())))
	}
	return out
}
