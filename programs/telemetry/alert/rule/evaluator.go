package rule

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"net/url"
	"strings"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/value"
	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/storage"
	"github.com/prometheus/prometheus/template"

	"warren/programs/telemetry/internal/budget"
)

const (
	// maxMatches applies to the rules of a group that sets no limit.
	maxMatches   = 50_000
	maxExpansion = 4 << 10 // bytes
	alertsMetric = "ALERTS"
)

// Storage holds the series that rules read and record.
type Storage interface {
	storage.Queryable
	storage.Appendable
}

// Evaluator evaluates rules, and remembers of each what it gave last. It is for
// one goroutine.
type Evaluator struct {
	Engine  promql.QueryEngine
	Storage Storage
	// ExternalLabels and ExternalURL are for templates, and may be empty.
	ExternalLabels map[string]string
	ExternalURL    url.URL

	matched map[*Rule]map[uint64]Match
	written map[*Rule]map[uint64]labels.Labels
}

// Match is a series for which an alerting rule holds. Its maps are immutable.
type Match struct {
	// Series is the labels that the expression gave.
	Series labels.Labels
	Value  float64
	// Labels and Annotations are the alert's, with templates expanded.
	Labels, Annotations map[string]string

	// volatile is set where a template depends on more than Series and Value.
	volatile bool
}

// Query evaluates an expression at one time.
func (e *Evaluator) Query(ctx context.Context, expr string, at time.Time) (promql.Vector, error) {
	q, err := e.Engine.NewInstantQuery(ctx, e.Storage, nil, expr, at)
	if err != nil {
		return nil, err
	}
	defer q.Close()
	result := budget.Exec(ctx, q)
	if result.Err != nil {
		return nil, result.Err
	}
	if scalar, ok := result.Value.(promql.Scalar); ok {
		return promql.Vector{{F: scalar.V}}, nil
	}
	return result.Vector()
}

func (e *Evaluator) result(ctx context.Context, r *Rule, now time.Time) (promql.Vector, error) {
	vector, err := e.Query(ctx, r.Expr, r.Due(now))
	return vector, cmp.Or(err, r.bound(vector))
}

// Due is the time for which the rule's expression is evaluated now.
func (r *Rule) Due(now time.Time) time.Time { return now.Add(-r.offset) }

func (r *Rule) bound(vector promql.Vector) error {
	if len(vector) > r.limit {
		return fmt.Errorf("it matches %d series, and its group's limit is %d", len(vector), r.limit)
	}
	return nil
}

// Matches evaluates an alerting rule.
func (e *Evaluator) Matches(ctx context.Context, r *Rule, now time.Time) ([]Match, error) {
	vector, err := e.result(ctx, r, now)
	if err != nil {
		return nil, err
	}
	return e.MatchesOf(ctx, r, vector, now)
}

// MatchesOf makes matches of the series for which an alerting rule holds.
func (e *Evaluator) MatchesOf(ctx context.Context, r *Rule, vector promql.Vector, now time.Time) ([]Match, error) {
	if err := r.bound(vector); err != nil {
		return nil, err
	}
	out := make([]Match, 0, len(vector))
	matched := make(map[uint64]Match, len(vector))
	for _, sample := range vector {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		// Templates cost far more than the query, and most values stay the same.
		hash := sample.Metric.Hash()
		m, ok := e.matched[r][hash]
		isUncached := !ok || m.volatile
		if isUncached || m.Value != sample.F || !labels.Equal(m.Series, sample.Metric) {
			m = e.expand(ctx, r, sample, now)
		}
		matched[hash] = m
		out = append(out, m)
	}
	if e.matched == nil {
		e.matched = map[*Rule]map[uint64]Match{}
	}
	e.matched[r] = matched
	return out, nil
}

func (e *Evaluator) expand(ctx context.Context, r *Rule, sample promql.Sample, now time.Time) Match {
	const variables = "{{$labels := .Labels}}{{$value := .Value}}{{$externalLabels := .ExternalLabels}}{{$externalURL := .ExternalURL}}"
	m := Match{Series: sample.Metric, Value: sample.F, Labels: sample.Metric.Map(), Annotations: map[string]string{}}
	data := template.AlertTemplateData(sample.Metric.Map(), e.ExternalLabels, e.ExternalURL.String(), sample)
	expand := func(text string) string {
		if strings.Contains(text, "{{") {
			m.volatile = m.volatile || strings.Contains(text, "query") || strings.Contains(text, "now")
			var err error
			text, err = template.NewTemplateExpander(ctx, variables+text, r.Alert, data, model.Time(now.UnixMilli()), e.Query, &e.ExternalURL, nil).Expand()
			if err != nil {
				text = fmt.Sprintf("<%v>", err)
			}
		}
		return strings.ToValidUTF8(text[:min(len(text), maxExpansion)], "\ufffd")
	}
	delete(m.Labels, model.MetricNameLabel)
	for name, text := range r.Labels {
		if m.Labels[name] = expand(text); m.Labels[name] == "" {
			delete(m.Labels, name)
		}
	}
	m.Labels[model.AlertNameLabel] = r.Alert
	for name, text := range r.Annotations {
		m.Annotations[name] = expand(text)
	}
	return m
}

// Record evaluates a recording rule and stores the result.
func (e *Evaluator) Record(ctx context.Context, r *Rule, now time.Time) error {
	vector, err := e.result(ctx, r, now)
	if err != nil {
		return err
	}
	for i, sample := range vector {
		if sample.H != nil {
			return errors.New("native histograms cannot be recorded")
		}
		b := labels.NewBuilder(sample.Metric).Set(model.MetricNameLabel, r.Record)
		for name, text := range r.Labels {
			b.Set(name, text)
		}
		vector[i].Metric = b.Labels()
	}
	return e.Write(ctx, r, vector, now)
}

// AlertSample is the sample of the series ALERTS for an alert with these labels.
func AlertSample(of map[string]string, firing bool) promql.Sample {
	b := labels.NewBuilder(labels.FromMap(of)).Set(model.MetricNameLabel, alertsMetric).Set("alertstate", "pending")
	if firing {
		b.Set("alertstate", "firing")
	}
	return promql.Sample{Metric: b.Labels(), F: 1}
}

// Write stores the samples that a rule gives now, and ends the series that it no
// longer gives.
func (e *Evaluator) Write(ctx context.Context, r *Rule, vector promql.Vector, now time.Time) error {
	if len(vector)+len(e.written[r]) == 0 {
		return nil
	}
	if vector.ContainsSameLabelset() {
		return errors.New("several of its results have the same labels")
	}
	at := now.Add(-r.offset).UnixMilli()
	written := make(map[uint64]labels.Labels, len(vector))
	batch := e.Storage.Appender(ctx)
	for _, sample := range vector {
		if _, err := batch.Append(0, sample.Metric, at, sample.F); err != nil && !errors.Is(err, storage.ErrDuplicateSampleForTimestamp) {
			return errors.Join(fmt.Errorf("store its result: %w", err), batch.Rollback())
		}
		written[sample.Metric.Hash()] = sample.Metric
	}
	for hash, ended := range e.written[r] {
		if _, ok := written[hash]; !ok {
			// Refused where the series goes on, by another rule or after a rename.
			_, _ = batch.Append(0, ended, at, math.Float64frombits(value.StaleNaN))
		}
	}
	if err := batch.Commit(); err != nil {
		return fmt.Errorf("store its result: %w", err)
	}
	if e.written == nil {
		e.written = map[*Rule]map[uint64]labels.Labels{}
	}
	e.written[r] = written
	return nil
}
