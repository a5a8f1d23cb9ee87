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
	// maxMatches is how many series a rule may match if its group sets no limit.
	maxMatches        = 50_000
	maxExpansionBytes = 4 << 10 // the longest label or annotation
	alertsMetric      = "ALERTS"
)

// Storage holds the series that rules read and record.
type Storage interface {
	storage.Queryable
	storage.Appendable
}

// Evaluator evaluates rules, and remembers the last result of each rule. It is not safe for
// concurrent use.
type Evaluator struct {
	Engine  promql.QueryEngine
	Storage Storage
	// ExternalLabels and ExternalURL are for templates, and may be empty.
	ExternalLabels map[string]string
	ExternalURL    url.URL

	// These hold each rule's last matches and the series that it last wrote, by the hash of their
	// labels.
	lastMatches map[*Rule]map[uint64]Match
	lastWritten map[*Rule]map[uint64]labels.Labels
}

// Match is a series for which an alerting rule holds. Its maps are immutable.
type Match struct {
	// Series holds the labels that the expression returned.
	Series labels.Labels
	Value  float64
	// Labels and Annotations are the alert's, with templates expanded.
	Labels, Annotations map[string]string

	// volatile is set if a template depends on more than Series and Value, so that its expansion
	// cannot be reused.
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

// queryRule evaluates the expression of r, and checks the number of results against the rule's
// limit.
func (e *Evaluator) queryRule(ctx context.Context, r *Rule, now time.Time) (promql.Vector, error) {
	vector, err := e.Query(ctx, r.Expr, r.QueryTime(now))
	return vector, cmp.Or(err, r.checkLimit(vector))
}

// QueryTime returns the time at which an evaluation at now queries the series: now, less the
// group's query_offset.
func (r *Rule) QueryTime(now time.Time) time.Time { return now.Add(-r.queryOffset) }

func (r *Rule) checkLimit(vector promql.Vector) error {
	if len(vector) > r.matchLimit {
		return fmt.Errorf("it matches %d series, and its group's limit is %d", len(vector), r.matchLimit)
	}
	return nil
}

// Matches evaluates an alerting rule.
func (e *Evaluator) Matches(ctx context.Context, r *Rule, now time.Time) ([]Match, error) {
	vector, err := e.queryRule(ctx, r, now)
	if err != nil {
		return nil, err
	}
	return e.MatchesOf(ctx, r, vector, now)
}

// MatchesOf turns vector, the samples for which the alerting rule r holds, into matches.
func (e *Evaluator) MatchesOf(ctx context.Context, r *Rule, vector promql.Vector, now time.Time) ([]Match, error) {
	if err := r.checkLimit(vector); err != nil {
		return nil, err
	}

	out := make([]Match, 0, len(vector))
	matched := make(map[uint64]Match, len(vector))
	for _, sample := range vector {
		if err := ctx.Err(); err != nil {
			return nil, err
		}

		// Templates cost far more than the query and most values stay the same, so reuse the last
		// match where possible.
		hash := sample.Metric.Hash()
		m, ok := e.lastMatches[r][hash]
		isUncached := !ok || m.volatile
		if isUncached || m.Value != sample.F || !labels.Equal(m.Series, sample.Metric) {
			m = e.newMatch(ctx, r, sample, now)
		}
		matched[hash] = m
		out = append(out, m)
	}

	if e.lastMatches == nil {
		e.lastMatches = map[*Rule]map[uint64]Match{}
	}
	e.lastMatches[r] = matched
	return out, nil
}

// newMatch returns the match for one sample, with the templates of the rule's labels and
// annotations expanded. A template that fails expands to its error message.
func (e *Evaluator) newMatch(ctx context.Context, r *Rule, sample promql.Sample, now time.Time) Match {
	const variables = "{{$labels := .Labels}}{{$value := .Value}}{{$externalLabels := .ExternalLabels}}{{$externalURL := .ExternalURL}}"
	m := Match{Series: sample.Metric, Value: sample.F, Labels: sample.Metric.Map(), Annotations: map[string]string{}}
	data := template.AlertTemplateData(sample.Metric.Map(), e.ExternalLabels, e.ExternalURL.String(), sample)

	expand := func(text string) string {
		if strings.Contains(text, "{{") {
			// The template functions "query" and "now" can give another result for the same sample.
			m.volatile = m.volatile || strings.Contains(text, "query") || strings.Contains(text, "now")
			var err error
			text, err = template.NewTemplateExpander(ctx, variables+text, r.Alert, data, model.Time(now.UnixMilli()), e.Query, &e.ExternalURL, nil).Expand()
			if err != nil {
				text = fmt.Sprintf("<%v>", err)
			}
		}
		return strings.ToValidUTF8(text[:min(len(text), maxExpansionBytes)], "\ufffd")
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
	vector, err := e.queryRule(ctx, r, now)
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

// AlertSample returns the sample of the series ALERTS for an alert with the given labels.
func AlertSample(alertLabels map[string]string, firing bool) promql.Sample {
	b := labels.NewBuilder(labels.FromMap(alertLabels)).Set(model.MetricNameLabel, alertsMetric).Set("alertstate", "pending")
	if firing {
		b.Set("alertstate", "firing")
	}
	return promql.Sample{Metric: b.Labels(), F: 1}
}

// Write stores vector as the rule's current result. It marks as stale the series that the rule
// wrote last time and that vector lacks.
func (e *Evaluator) Write(ctx context.Context, r *Rule, vector promql.Vector, now time.Time) error {
	if len(vector)+len(e.lastWritten[r]) == 0 {
		return nil
	}
	if vector.ContainsSameLabelset() {
		return errors.New("several of its results have the same labels")
	}

	at := now.Add(-r.queryOffset).UnixMilli()
	written := make(map[uint64]labels.Labels, len(vector))
	batch := e.Storage.Appender(ctx)
	for _, sample := range vector {
		if _, err := batch.Append(0, sample.Metric, at, sample.F); err != nil && !errors.Is(err, storage.ErrDuplicateSampleForTimestamp) {
			return errors.Join(fmt.Errorf("store its result: %w", err), batch.Rollback())
		}
		written[sample.Metric.Hash()] = sample.Metric
	}

	for hash, ended := range e.lastWritten[r] {
		if _, ok := written[hash]; !ok {
			// The storage refuses the marker if the series continues, through another rule or after
			// a rename.
			_, _ = batch.Append(0, ended, at, math.Float64frombits(value.StaleNaN))
		}
	}

	if err := batch.Commit(); err != nil {
		return fmt.Errorf("store its result: %w", err)
	}

	if e.lastWritten == nil {
		e.lastWritten = map[*Rule]map[uint64]labels.Labels{}
	}
	e.lastWritten[r] = written
	return nil
}
