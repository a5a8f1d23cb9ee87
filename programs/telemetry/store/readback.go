package store

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/promql/parser"
	"github.com/prometheus/prometheus/storage"
)

// maxReadBack bounds the samples that one query reads from the remote storage.
const maxReadBack = 20_000_000

var errPartial = errors.New("the remote storage has warned about its answer, which may be incomplete")

// queryAnswer is the data field of the remote storage's answer to a query.
type queryAnswer struct{ Result []remoteSeries }

// remoteSeries is one series of an answer. An instant vector sets Value, and a matrix sets Values.
type remoteSeries struct {
	Metric map[string]string
	Value  *model.SamplePair
	Values []model.SamplePair
}

// callRemoteAPI calls the Prometheus API of the remote storage, and decodes the answer's data field
// into data. partial is true if the answer is incomplete or has warnings. The texts of the warnings
// are left out, since they may name series that the reader may not see.
func (s *Store) callRemoteAPI(ctx context.Context, v *view, path string, form url.Values, data any) (partial bool, err error) {
	// Turn off caching. A cached answer lacks the backlogs that machines deliver later, and
	// VictoriaMetrics shifts a query's range to fit its cache.
	form.Set("nocache", "1")
	remote := v.settings.Remote
	req, err := remote.newPostRequest(ctx, strings.TrimSuffix(remote.Query, "/")+"/api/v1/"+path, "application/x-www-form-urlencoded", []byte(form.Encode()))
	if err != nil {
		return false, err
	}

	if strings.HasPrefix(path, "label/") { // Prometheus takes no POST there
		req.Method = http.MethodGet
		req.URL.RawQuery = form.Encode()
		req.Body = nil
		req.GetBody = nil
		req.ContentLength = 0
	}
	req.Header.Set("Cache-Control", "no-store")

	answer := struct {
		Status    string
		Data      any
		Warnings  []string
		IsPartial bool
	}{Data: data}
	switch err = doRequest(s.remoteClient, req, jsonInto(&answer)); {
	case os.IsTimeout(err) && ctx.Err() == nil:
		s.lastTimeout.Store(s.now())
	case err == nil && answer.Status != "success":
		err = errors.New("its answer is not that of a Prometheus API")
	}
	return answer.IsPartial || len(answer.Warnings) > 0, err
}

// timedOutRecently reports whether the remote storage has timed out in the last minute. Queries
// then skip the storage, so that it does not hold up every chart of a page.
func (s *Store) timedOutRecently() bool {
	ago := s.now() - s.lastTimeout.Load()
	return ago >= 0 && ago < minute
}

func selectorText(matchers []*labels.Matcher) string {
	return (&parser.VectorSelector{LabelMatchers: matchers}).String()
}

// readRawSamples fetches raw samples from the remote storage. It uses a range selector, which every
// storage supports, because VictoriaMetrics lacks the remote read protocol.
func (s *Store) readRawSamples(ctx context.Context, v *view, matchers []*labels.Matcher, from, to int64) (answer queryAnswer, partial bool, err error) {
	partial, err = s.callRemoteAPI(ctx, v, "query", url.Values{
		"query": {fmt.Sprintf("%s[%ds]", selectorText(matchers), (to-from)/second+1)},
		"time":  {model.Time(to).String()},
	}, &answer)
	return answer, partial, err
}

// remoteSelectors returns one or more selectors that together find sel's series in the remote
// storage.
func (q *querier) remoteSelectors(sel splitSelector) (out [][]*labels.Matcher) {
	// The extra matcher keeps the selector valid, since PromQL requires one that does not match the
	// empty string.
	stored := append(slices.Clone(sel.stored), labels.MustNewMatcher(labels.MatchNotEqual, nameLabel, ""))

	// The "device" label identifies the owner only in warren's metrics. Others may have their own.
	ownerMatchers := matchersOn(sel.roster, nodeLabel, "site", "customer", "tags")
	if selectsOnlyBuiltIn(sel.stored) {
		ownerMatchers = append(ownerMatchers, matchersOn(sel.roster, deviceLabel)...)
	}

	included, _ := q.ownerPatterns(ownerMatchers)
	if q.scope.All && q.readsAll && len(ownerMatchers) == 0 {
		return [][]*labels.Matcher{stored}
	} else if q.scope.All && q.readsAll {
		// The empty pattern selects the series without an owner.
		included = append(included, "")
	}

	for group := range slices.Chunk(included, ownersPerSelector) {
		out = append(out, append(slices.Clone(stored), regexpMatcher(labels.MatchRegexp, nodeLabel, group)))
	}
	return out
}

// readBack reads the matching series of a period from the remote storage. It filters and labels
// them in the same way as local series.
func (q *querier) readBack(ctx context.Context, sel splitSelector, period interval, withSamples bool) (out []storage.Series, err error) {
	b := labels.NewScratchBuilder(8)
	for _, matchers := range q.remoteSelectors(sel) {
		var answer queryAnswer
		var partial bool
		if withSamples {
			answer, partial, err = q.store.readRawSamples(ctx, q.view, matchers, period.From, period.To)
		} else {
			var found []map[string]string
			partial, err = q.store.callRemoteAPI(ctx, q.view, "series", lookupForm(matchers, period), &found)
			for _, metric := range found {
				answer.Result = append(answer.Result, remoteSeries{Metric: metric})
			}
		}
		if err != nil {
			return nil, err
		}
		if partial {
			q.warnings.Add(errPartial)
		}

		for _, r := range answer.Result {
			if q.remoteSamples += len(r.Values) + 1; q.remoteSamples > maxReadBack {
				return nil, fmt.Errorf("the query reads more than %d of its samples", maxReadBack)
			}

			// A series without an owner may be a recorded one, which fewer people may see.
			stored := promql.Series{Metric: q.view.storedLabels(labels.FromMap(r.Metric), recordedOwner)}
			for _, p := range r.Values {
				point := promql.FPoint{T: int64(p.Timestamp), F: float64(p.Value)}
				if math.IsNaN(point.F) { // JSON shows a staleness marker as an ordinary NaN
					point.F = staleMarker()
				}
				if period.From <= point.T && point.T <= period.To {
					stored.Floats = append(stored.Floats, point)
				}
			}

			if s := q.visibleSeries(&b, sel, promql.NewStorageSeries(stored)); s != nil && matchesAll(stored.Metric, sel.stored) {
				out = append(out, s)
			}
		}
	}
	return out, nil
}

// listRemoteLabels returns a label's values in the remote storage, or the label names if label is
// empty. The answer cannot be checked against a scope, so use it only for readers who may see
// everything.
func (q *querier) listRemoteLabels(ctx context.Context, label string, matchers []*labels.Matcher, period interval) (out []string, err error) {
	path := "labels"
	if label != "" {
		path = "label/" + url.PathEscape(model.EscapeName(label, model.ValueEncodingEscaping)) + "/values"
	}

	for _, selector := range q.remoteSelectors(q.splitMatchers(matchers)) {
		var found []string
		partial, err := q.store.callRemoteAPI(ctx, q.view, path, lookupForm(selector, period), &found)
		if err != nil {
			return nil, err
		}
		out = append(out, found...)
		if partial {
			q.warnings.Add(errPartial)
		}
	}
	return out, nil
}

// lookupForm returns the parameters of a request for series or labels.
func lookupForm(matchers []*labels.Matcher, period interval) url.Values {
	// VictoriaMetrics treats a start of 0 as unset, and then searches only the last day.
	start := max(period.From, second)
	return url.Values{"match[]": {selectorText(matchers)}, "start": {model.Time(start).String()}, "end": {model.Time(period.To).String()}}
}

// remotePeriods returns the parts of a period that have to be read from the remote storage. older
// is the part before this controller's oldest sample. trimmed is the part whose samples were
// deleted because a primary storage has them.
//
// A look-up of series or labels (needsSamples is false) gets no periods unless there is or was a
// primary storage.
func (q *querier) remotePeriods(from, to int64, needsSamples bool) (older, trimmed interval) {
	if !q.readsRemote {
		return older, trimmed
	}

	progress := q.store.progress.peek()
	oldest := q.store.oldestTime()
	remote := q.view.settings.Remote
	trimmed = progress.Trimmed.clampTo(max(from, oldest), to)
	mayBeRemote := needsSamples || remote.Primary || !progress.Trimmed.isEmpty()
	if remote.Query != "" && mayBeRemote {
		older = interval{0, oldest - 1}.clampTo(from, to)
	}

	if err := q.gapWarning(progress, trimmed.From, trimmed.To); err != nil && needsSamples {
		q.warnings.Add(err)
	}
	return older, trimmed
}

// tryRemote calls read unless the period is empty, and reports whether read succeeded. After one
// failure, the query goes on with a warning and without the remote storage.
func (q *querier) tryRemote(period interval, read func() error) bool {
	if period.isEmpty() || !q.readsRemote {
		return false
	}

	var err error
	switch {
	case q.view.settings.Remote.Query == "":
		err = errors.New("the storage settings have no URL in query")
	case q.store.timedOutRecently():
		err = errors.New("it did not answer in time a moment ago")
	default:
		err = read()
	}

	if err != nil {
		q.warnings.Add(fmt.Errorf("older samples are missing, as the remote storage could not be read: %w", err))
		q.readsRemote = false
	} else if err := q.store.distrustReason(); errors.Is(err, errSamplesNotShown) || errors.Is(err, errForeignSeries) {
		q.warnings.Add(fmt.Errorf("older samples may be missing, as the remote storage is faulty: %w", err))
	}
	return err == nil
}
