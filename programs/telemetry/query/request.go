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

// request is a call of Prometheus' HTTP API, with its parsed parameters.
type request struct {
	*http.Request
	w     http.ResponseWriter
	scope fleet.Scope
	// queryable reads the series within scope.
	queryable storage.Queryable

	time, start, end int64 // Unix milliseconds
	step, timeout    time.Duration
	// limit is the most results to return, or 0 for no limit.
	limit int
	// selectors holds the parsed match[] parameters.
	selectors [][]*labels.Matcher
	// warnings are sent with the reply.
	warnings []string
}

func (r *request) parseParameters() (err error) {
	if err := r.ParseForm(); err != nil {
		return invalidError{err}
	}

	if len(strings.Join(r.Form["match[]"], "")) > maxExprBytes {
		return invalidf("the selectors are longer than %d KiB", maxExprBytes>>10)
	}
	if err := budget.CheckPatterns(r.Form["match[]"]...); err != nil {
		return invalidError{err}
	}
	if r.selectors, err = parser.NewParser(parser.Options{}).ParseMetricSelectors(r.Form["match[]"]); err != nil {
		return invalidf("invalid parameter \"match[]\": %w", err)
	}

	r.time = time.Now().UnixMilli()
	r.end = maxMillis
	r.timeout = queryTimeout
	return cmp.Or(
		parseOptional(r, "time", &r.time, parseTime),
		parseOptional(r, "start", &r.start, parseTime),
		parseOptional(r, "end", &r.end, parseTime),
		parseOptional(r, "step", &r.step, parseDuration),
		parseOptional(r, "timeout", &r.timeout, parseDuration),
		parseOptional(r, "limit", &r.limit, strconv.Atoi))
}

// parseOptional parses the named parameter into to. It leaves to unchanged if the parameter is
// absent.
func parseOptional[T any](r *request, name string, to *T, parse func(string) (T, error)) (err error) {
	if v := r.Form.Get(name); v != "" {
		if *to, err = parse(v); err != nil {
			return invalidf("invalid parameter %q: %w", name, err)
		}
	}
	return nil
}

// parseTime parses Unix seconds or an RFC 3339 time, and returns Unix milliseconds. It clamps the
// result to the supported range, since clients send extreme times to mean "all of time".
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

// eachSeries calls visit once for each series that matches any of the request's selectors.
func (r *request) eachSeries(ctx context.Context, hints storage.SelectHints, visit func(storage.Series) error) error {
	if len(r.selectors) == 0 {
		return invalidf("the parameter match[] is missing")
	}

	q, err := r.queryable.Querier(hints.Start, hints.End)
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

// applyLimit cuts a list to the request's limit, and adds a warning if it does. The result is never
// nil.
func applyLimit[S ~[]E, E any](r *request, list S) S {
	if r.limit > 0 && len(list) > r.limit {
		r.warnings = append(r.warnings, "results truncated due to limit")
		return list[:r.limit]
	}
	if list == nil {
		return S{}
	}
	return list
}

func (r *request) writeSuccess(data any) error {
	writeEnvelope(r.w, http.StatusOK, envelope{Status: "success", Data: data, Warnings: r.warnings})
	return nil
}
