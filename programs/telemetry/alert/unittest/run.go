package unittest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/promql/parser"

	"warren/programs/telemetry/alert/internal/memstore"
	"warren/programs/telemetry/alert/rule"
)

// Run runs the file's tests against the rules of groups, and returns a description of each check
// that fails. An error means that a test's input is faulty, or that ctx has ended.
func (f *File) Run(ctx context.Context, groups []*rule.Group) ([]string, error) {
	groups = slices.Clone(groups)
	slices.SortStableFunc(groups, func(a, b *rule.Group) int {
		return cmp.Compare(slices.Index(f.Order, a.Name), slices.Index(f.Order, b.Name))
	})

	var rules []*rule.Rule
	for _, g := range groups {
		rules = append(rules, g.Rules...)
	}

	var failures []string
	for _, t := range f.Tests {
		r := &testRun{file: f, test: t, active: map[*rule.Rule]map[string]alert{}}
		if err := r.loadInput(); err != nil {
			return nil, fmt.Errorf("test %q: %w", t.Name, err)
		}
		r.runChecks(ctx, rules)
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		failures = append(failures, r.failures...)
	}

	return failures, nil
}

// testRun is the state of one running test.
type testRun struct {
	file      *File
	test      test
	start     time.Time
	evaluator rule.Evaluator
	active    map[*rule.Rule]map[string]alert // the pending and firing alerts, by rule and labels
	failures  []string
}

// alert is a pending or firing alert.
type alert struct {
	rule.Match
	// clearedAt is zero as long as the rule matches.
	matchingSince, clearedAt time.Time
	firing                   bool
}

// loadInput sets up an evaluator over the test's input series.
func (r *testRun) loadInput() error {
	externalURL, err := url.Parse(r.test.ExternalURL)
	if err != nil {
		return fmt.Errorf("external_url: %w", err)
	}
	if r.start, err = r.test.startTime(); err != nil {
		return err
	}

	store := &memstore.Store{}
	for _, in := range r.test.Input {
		if err := in.addTo(store, r.start, r.test.Interval); err != nil {
			return fmt.Errorf("series %s: %w", in.Series, err)
		}
	}

	r.evaluator = rule.Evaluator{
		Engine: memstore.NewEngine(time.Duration(r.file.Step)), Storage: store,
		ExternalLabels: r.test.ExternalLabels, ExternalURL: *externalURL,
	}
	return nil
}

// runChecks evaluates the rules at every step and makes the alert checks that fall into that step.
// It makes the query checks at the end. It stops at the first rule that fails.
func (r *testRun) runChecks(ctx context.Context, rules []*rule.Rule) {
	for step := range r.test.lastCheckTime()/r.file.Step + 1 {
		at := step * r.file.Step
		for _, rl := range rules {
			if err := r.evaluateRule(ctx, rl, r.start.Add(time.Duration(at))); err != nil {
				r.recordIfFailed(rl.Name(), at, err)
				return
			}
		}

		for _, c := range r.test.Alerts {
			if c.At/r.file.Step == step {
				r.recordIfFailed(c.Name, c.At, r.checkAlerts(c))
			}
		}
	}

	for _, c := range r.test.Queries {
		r.recordIfFailed(c.Expr, c.At, r.checkQuery(ctx, c))
	}
}

func (r *testRun) recordIfFailed(subject string, at model.Duration, err error) {
	if err != nil {
		r.failures = append(r.failures, fmt.Sprintf("test %q, %s at %s:\n  %v", r.test.Name, subject, at, err))
	}
}

// evaluateRule evaluates one rule. For an alerting rule it updates the active alerts and writes the
// series ALERTS.
func (r *testRun) evaluateRule(ctx context.Context, rl *rule.Rule, now time.Time) error {
	if rl.Record != "" {
		return r.evaluator.Record(ctx, rl, now)
	}

	matches, err := r.evaluator.Matches(ctx, rl, now)
	if err != nil {
		return err
	}

	next := map[string]alert{}
	for _, m := range matches {
		key := labels.FromMap(m.Labels).String()
		since := cmp.Or(r.active[rl][key].matchingSince, now)
		next[key] = alert{Match: m, matchingSince: since, firing: now.Sub(since) >= time.Duration(rl.For)}
	}
	if len(next) < len(matches) {
		return errors.New("several of its results have the same labels")
	}

	// A firing alert that has stopped matching stays for the rule's keep_firing_for.
	for key, a := range r.active[rl] {
		a.clearedAt = cmp.Or(a.clearedAt, now)
		if _, stillMatches := next[key]; !stillMatches && a.firing && now.Sub(a.clearedAt) < time.Duration(rl.KeepFiringFor) {
			next[key] = a
		}
	}
	r.active[rl] = next

	var samples promql.Vector
	for _, a := range next {
		samples = append(samples, rule.AlertSample(a.Labels, a.firing))
	}
	return r.evaluator.Write(ctx, rl, samples, now)
}

func (r *testRun) checkAlerts(c alertCheck) error {
	describe := func(alertLabels, annotations map[string]string) string {
		rest := labels.NewBuilder(labels.FromMap(alertLabels)).Del(model.AlertNameLabel).Labels()
		return fmt.Sprintf("labels %s, annotations %s", rest, labels.FromMap(annotations))
	}

	var want, got []string
	for _, a := range c.Want {
		want = append(want, describe(a.Labels, a.Annotations))
	}
	for rl, alerts := range r.active {
		for _, a := range alerts {
			if rl.Alert == c.Name && a.firing {
				got = append(got, describe(a.Labels, a.Annotations))
			}
		}
	}

	return compareLines(want, got)
}

func (r *testRun) checkQuery(ctx context.Context, c queryCheck) error {
	vector, err := r.evaluator.Query(ctx, c.Expr, r.start.Add(time.Duration(c.At)))
	if err != nil {
		return err
	}

	var want, got []string
	wantedValues := map[string]float64{}
	for _, s := range c.Want {
		series, err := parser.NewParser(parser.Options{}).ParseMetric(cmp.Or(s.Labels, "{}"))
		if err != nil {
			return fmt.Errorf("labels %s: %w", s.Labels, err)
		}
		wantedValues[series.String()] = s.Value
		want = append(want, fmt.Sprint(series, s.Value))
	}

	for _, s := range vector {
		// Zero equals minus zero, and a fuzzy comparison forgives the last bit.
		if w := wantedValues[s.Metric.String()]; s.F == w || r.file.Fuzzy && math.Nextafter(s.F, w) == w {
			s.F = w
		}
		got = append(got, fmt.Sprint(s.Metric, s.F))
	}

	return compareLines(want, got)
}

// compareLines returns an error that shows both lists, unless they have the same lines in any
// order.
func compareLines(want, got []string) error {
	slices.Sort(want)
	slices.Sort(got)
	if slices.Equal(want, got) {
		return nil
	}
	format := func(lines []string) string { return cmp.Or(strings.Join(lines, "\n            "), "nothing") }
	return fmt.Errorf("expected: %s\n       got: %s", format(want), format(got))
}
