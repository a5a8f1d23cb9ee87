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

// results is the data of an answer to a query.
type results struct{ Result []result }

type result struct {
	Metric map[string]string
	Value  *model.SamplePair
	Values []model.SamplePair
}

// ask calls the Prometheus API of the remote storage. The texts of its warnings are left out, since
// they may name series that the reader may not see.
func (s *Store) ask(ctx context.Context, v *view, path string, form url.Values, data any) (partial bool, err error) {
	// Caches miss the backlogs of machines, and VictoriaMetrics moves a range to fit its own.
	form.Set("nocache", "1")
	remote := v.settings.Remote
	req, err := remote.post(ctx, strings.TrimSuffix(remote.Query, "/")+"/api/v1/"+path, "application/x-www-form-urlencoded", []byte(form.Encode()))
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
	switch err = exchange(s.outside, req, into(&answer)); {
	case os.IsTimeout(err) && ctx.Err() == nil:
		s.hungAt.Store(s.now())
	case err == nil && answer.Status != "success":
		err = errors.New("its answer is not that of a Prometheus API")
	}
	return answer.IsPartial || len(answer.Warnings) > 0, err
}

// hangs tells that the remote storage is left alone, so that it does not hold up every chart of a page.
func (s *Store) hangs() bool {
	ago := s.now() - s.hungAt.Load()
	return ago >= 0 && ago < minute
}

func selectorText(matchers []*labels.Matcher) string {
	return (&parser.VectorSelector{LabelMatchers: matchers}).String()
}

// readRemote fetches raw samples with a range selector, which every such storage
// answers; VictoriaMetrics has no remote read.
func (s *Store) readRemote(ctx context.Context, v *view, matchers []*labels.Matcher, from, to int64) (data results, partial bool, err error) {
	partial, err = s.ask(ctx, v, "query", url.Values{
		"query": {fmt.Sprintf("%s[%ds]", selectorText(matchers), (to-from)/second+1)},
		"time":  {model.Time(to).String()},
	}, &data)
	return data, partial, err
}

// remoteSelectors gives selectors that together find a selector's series in the remote storage.
func (q *querier) remoteSelectors(sel selector) (out [][]*labels.Matcher) {
	stored := append(slices.Clone(sel.stored), labels.MustNewMatcher(labels.MatchNotEqual, nameLabel, ""))
	// A series may have a label "device" of its own.
	ofOwner := on(sel.roster, nodeLabel, "site", "customer", "tags")
	if ours(sel.stored) {
		ofOwner = append(ofOwner, on(sel.roster, deviceLabel)...)
	}
	in, _ := q.patterns(ofOwner)
	if q.scope.All && q.readsAll && len(ofOwner) == 0 {
		return [][]*labels.Matcher{stored}
	} else if q.scope.All && q.readsAll {
		in = append(in, "")
	}
	for some := range slices.Chunk(in, ownersPerSelector) {
		out = append(out, append(slices.Clone(stored), oneOf(labels.MatchRegexp, nodeLabel, some)))
	}
	return out
}

// readBack reads the series of a period from the remote storage, with their samples or without, and
// shows them as it does local ones.
func (q *querier) readBack(ctx context.Context, sel selector, i interval, samples bool) (out []storage.Series, err error) {
	b := labels.NewScratchBuilder(8)
	for _, matchers := range q.remoteSelectors(sel) {
		var data results
		var partial bool
		if samples {
			data, partial, err = q.store.readRemote(ctx, q.view, matchers, i.From, i.To)
		} else {
			var found []map[string]string
			partial, err = q.store.ask(ctx, q.view, "series", lookUpForm(matchers, i), &found)
			for _, metric := range found {
				data.Result = append(data.Result, result{Metric: metric})
			}
		}
		if err != nil {
			return nil, err
		}
		if partial {
			q.warnings.Add(errPartial)
		}
		for _, r := range data.Result {
			if q.readSamples += len(r.Values) + 1; q.readSamples > maxReadBack {
				return nil, fmt.Errorf("the query reads more than %d of its samples", maxReadBack)
			}
			// A series without an owner may be a recorded one, which fewer people may see.
			one := promql.Series{Metric: q.view.stored(labels.FromMap(r.Metric), recordedOwner)}
			for _, p := range r.Values {
				point := promql.FPoint{T: int64(p.Timestamp), F: float64(p.Value)}
				if math.IsNaN(point.F) { // how JSON gives a staleness marker
					point.F = staleMarker()
				}
				if i.From <= point.T && point.T <= i.To {
					one.Floats = append(one.Floats, point)
				}
			}
			if s := q.show(&b, sel, promql.NewStorageSeries(one)); s != nil && matches(one.Metric, sel.stored) {
				out = append(out, s)
			}
		}
	}
	return out, nil
}

// remoteLabels is distinct in the remote storage. Its answer cannot be checked, so it is only for those who read everything.
func (q *querier) remoteLabels(ctx context.Context, label string, matchers []*labels.Matcher, i interval) (out []string, err error) {
	path := "labels"
	if label != "" {
		path = "label/" + url.PathEscape(model.EscapeName(label, model.ValueEncodingEscaping)) + "/values"
	}
	for _, some := range q.remoteSelectors(q.divide(matchers)) {
		var found []string
		partial, err := q.store.ask(ctx, q.view, path, lookUpForm(some, i), &found)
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

func lookUpForm(matchers []*labels.Matcher, i interval) url.Values {
	start := max(i.From, second) // VictoriaMetrics takes a start of 0 for none, and then looks only at the last day
	return url.Values{"match[]": {selectorText(matchers)}, "start": {model.Time(start).String()}, "end": {model.Time(i.To).String()}}
}

// missing returns the parts of a period for which this controller lacks samples: what is older than its
// oldest, and what it has left to a primary storage. Look-ups ask for neither unless there is or was one.
func (q *querier) missing(from, to int64, samples bool) (older, trimmed interval) {
	if !q.readsRemote {
		return older, trimmed
	}
	m := q.store.progress.overview()
	oldest := q.store.oldest()
	remote := q.view.settings.Remote
	trimmed = m.Trimmed.within(max(from, oldest), to)
	mayBeRemote := samples || remote.Primary || !m.Trimmed.empty()
	if remote.Query != "" && mayBeRemote {
		older = interval{0, oldest - 1}.within(from, to)
	}
	if err := q.lacking(m, trimmed.From, trimmed.To); err != nil && samples {
		q.warnings.Add(err)
	}
	return older, trimmed
}

// fromRemote runs read for a period unless that is empty, and reports whether it has succeeded. After one
// failure, the query goes on with a warning and without the remote storage.
func (q *querier) fromRemote(i interval, read func() error) bool {
	if i.empty() || !q.readsRemote {
		return false
	}
	var err error
	switch {
	case q.view.settings.Remote.Query == "":
		err = errors.New("the storage settings have no URL in query")
	case q.store.hangs():
		err = errors.New("it did not answer in time a moment ago")
	default:
		err = read()
	}
	if err != nil {
		q.warnings.Add(fmt.Errorf("older samples are missing, as the remote storage could not be read: %w", err))
		q.readsRemote = false
	} else if err := q.store.distrust(); errors.Is(err, errNotShown) || errors.Is(err, errForeign) {
		q.warnings.Add(fmt.Errorf("older samples may be missing, as the remote storage is faulty: %w", err))
	}
	return err == nil
}
