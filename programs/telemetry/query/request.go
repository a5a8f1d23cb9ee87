package query

import (
	"cmp"
	"context"
	"errors"
	"math"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql/parser"
	"github.com/prometheus/prometheus/storage"

	"warren/fleet"
	"warren/programs/telemetry/internal/budget"
)

// request is a call of Prometheus' HTTP API with its parameters read.
type request struct {
	*http.Request
	w     http.ResponseWriter
	scope fleet.Scope
	from  storage.Queryable

	time, start, end int64 // Unix milliseconds
	step, timeout    time.Duration
	limit            int
	selectors        [][]*labels.Matcher
	warnings         []string
}

func (r *request) parse() (err error) {
	if err := r.ParseForm(); err != nil {
		return invalidError{err}
	}
	if len(strings.Join(r.Form["match[]"], "")) > maxLength {
		return invalid("the selectors are longer than %d KiB", maxLength>>10)
	}
	if err := budget.CheckPatterns(r.Form["match[]"]...); err != nil {
		return invalidError{err}
	}
	if r.selectors, err = parser.NewParser(parser.Options{}).ParseMetricSelectors(r.Form["match[]"]); err != nil {
		return invalid("invalid parameter \"match[]\": %w", err)
	}
	r.time = time.Now().UnixMilli()
	r.end = maxMillis
	r.timeout = timeout
	return cmp.Or(
		parameter(r, "time", &r.time, parseTime),
		parameter(r, "start", &r.start, parseTime),
		parameter(r, "end", &r.end, parseTime),
		parameter(r, "step", &r.step, parseDuration),
		parameter(r, "timeout", &r.timeout, parseDuration),
		parameter(r, "limit", &r.limit, strconv.Atoi))
}

func parameter[T any](r *request, name string, to *T, parse func(string) (T, error)) (err error) {
	if v := r.Form.Get(name); v != "" {
		if *to, err = parse(v); err != nil {
			return invalid("invalid parameter %q: %w", name, err)
		}
	}
	return nil
}

// parseTime clamps, since clients say "always" with times that are aeons away.
func parseTime(s string) (int64, error) {
	if seconds, err := strconv.ParseFloat(s, 64); err == nil && !math.IsNaN(seconds) {
		return int64(min(max(math.Round(seconds*1000), 0), maxMillis)), nil
	}
	t, err := time.Parse(time.RFC3339Nano, s)
	if err != nil {
		return 0, errors.New("expected Unix seconds or an RFC 3339 time")
	}
	return min(max(t.UnixMilli(), 0), maxMillis), nil
}

func parseDuration(s string) (time.Duration, error) {
	if seconds, err := strconv.ParseFloat(s, 64); err == nil && seconds >= 0.001 && seconds*1000 < maxMillis {
		return time.Duration(math.Round(seconds*1000)) * time.Millisecond, nil
	}
	if d, err := model.ParseDuration(s); err == nil && d > 0 {
		return time.Duration(d), nil
	}
	return 0, errors.New("expected a positive number of seconds, or a duration such as 5m")
}

// eachSeries visits, once each, the series that match one of the selectors.
func (r *request) eachSeries(ctx context.Context, hints storage.SelectHints, visit func(storage.Series) error) error {
	if len(r.selectors) == 0 {
		return invalid("the parameter match[] is missing")
	}
	q, err := r.from.Querier(hints.Start, hints.End)
	if err != nil {
		return err
	}
	defer q.Close()
	var sets []storage.SeriesSet
	for _, matchers := range r.selectors {
		sets = append(sets, q.Select(ctx, true, &hints, matchers...))
	}
	set := storage.NewMergeSeriesSet(sets, 0, storage.ChainedSeriesMerge)
	for set.Next() {
		if err := visit(set.At()); err != nil {
			return err
		}
	}
	r.warnings, _ = set.Warnings().AsStrings("", 10, 0)
	return set.Err()
}

// limited cuts a list to the request's limit. The result is never nil.
func limited[S ~[]E, E any](r *request, list S) S {
	if r.limit > 0 && len(list) > r.limit {
		r.warnings = append(r.warnings, "results truncated due to limit")
		return list[:r.limit]
	}
	if list == nil {
		return S{}
	}
	return list
}

func (r *request) reply(data any) error {
	respond(r.w, http.StatusOK, envelope{Status: "success", Data: data, Warnings: r.warnings})
	return nil
}
