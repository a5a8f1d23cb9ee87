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

// Run tests the groups' rules, and describes each expectation that is not met. An
// error means that a test's input is faulty, or that ctx has ended.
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
		r := &run{file: f, test: t, active: map[*rule.Rule]map[string]alert{}}
		if err := r.load(); err != nil {
			return nil, fmt.Errorf("test %q: %w", t.Name, err)
		}
		r.play(ctx, rules)
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		failures = append(failures, r.failures...)
	}
	return failures, nil
}

// run is one test under way.
type run struct {
	file      *File
	test      test
	start     time.Time
	evaluator rule.Evaluator
	active    map[*rule.Rule]map[string]alert // by labels
	failures  []string
}

type alert struct {
	rule.Match
	since, cleared time.Time
	firing         bool
}

func (r *run) load() error {
	external, err := url.Parse(r.test.ExternalURL)
	if err != nil {
		return fmt.Errorf("external_url: %w", err)
	}
	if r.start, err = r.test.start(); err != nil {
		return err
	}
	store := &memstore.Store{}
	for _, in := range r.test.Input {
		if err := in.load(store, r.start, r.test.Interval); err != nil {
			return fmt.Errorf("series %s: %w", in.Series, err)
		}
	}
	r.evaluator = rule.Evaluator{
		Engine: memstore.NewEngine(time.Duration(r.file.Step)), Storage: store,
		ExternalLabels: r.test.ExternalLabels, ExternalURL: *external,
	}
	return nil
}

func (r *run) play(ctx context.Context, rules []*rule.Rule) {
	for step := range r.test.length()/r.file.Step + 1 {
		at := step * r.file.Step
		for _, each := range rules {
			if err := r.evaluate(ctx, each, r.start.Add(time.Duration(at))); err != nil {
				r.note(each.Name(), at, err)
				return
			}
		}
		for _, c := range r.test.Alerts {
			if c.At/r.file.Step == step {
				r.note(c.Name, c.At, r.checkAlerts(c))
			}
		}
	}
	for _, c := range r.test.Queries {
		r.note(c.Expr, c.At, r.checkQuery(ctx, c))
	}
}

func (r *run) note(subject string, at model.Duration, err error) {
	if err != nil {
		r.failures = append(r.failures, fmt.Sprintf("test %q, %s at %s:\n  %v", r.test.Name, subject, at, err))
	}
}

func (r *run) evaluate(ctx context.Context, each *rule.Rule, now time.Time) error {
	if each.Record != "" {
		return r.evaluator.Record(ctx, each, now)
	}
	matches, err := r.evaluator.Matches(ctx, each, now)
	if err != nil {
		return err
	}
	next := map[string]alert{}
	for _, m := range matches {
		key := labels.FromMap(m.Labels).String()
		since := cmp.Or(r.active[each][key].since, now)
		next[key] = alert{Match: m, since: since, firing: now.Sub(since) >= time.Duration(each.For)}
	}
	if len(next) < len(matches) {
		return errors.New("several of its results have the same labels")
	}
	for key, a := range r.active[each] {
		a.cleared = cmp.Or(a.cleared, now)
		if _, holds := next[key]; !holds && a.firing && now.Sub(a.cleared) < time.Duration(each.KeepFiringFor) {
			next[key] = a
		}
	}
	r.active[each] = next
	var samples promql.Vector
	for _, a := range next {
		samples = append(samples, rule.AlertSample(a.Labels, a.firing))
	}
	return r.evaluator.Write(ctx, each, samples, now)
}

func (r *run) checkAlerts(c alertCheck) error {
	describe := func(of, annotations map[string]string) string {
		rest := labels.NewBuilder(labels.FromMap(of)).Del(model.AlertNameLabel).Labels()
		return fmt.Sprintf("labels %s, annotations %s", rest, labels.FromMap(annotations))
	}
	var want, got []string
	for _, a := range c.Want {
		want = append(want, describe(a.Labels, a.Annotations))
	}
	for each, alerts := range r.active {
		for _, a := range alerts {
			if each.Alert == c.Name && a.firing {
				got = append(got, describe(a.Labels, a.Annotations))
			}
		}
	}
	return compare(want, got)
}

func (r *run) checkQuery(ctx context.Context, c queryCheck) error {
	vector, err := r.evaluator.Query(ctx, c.Expr, r.start.Add(time.Duration(c.At)))
	if err != nil {
		return err
	}
	var want, got []string
	wanted := map[string]float64{}
	for _, s := range c.Want {
		series, err := parser.NewParser(parser.Options{}).ParseMetric(cmp.Or(s.Labels, "{}"))
		if err != nil {
			return fmt.Errorf("labels %s: %w", s.Labels, err)
		}
		wanted[series.String()] = s.Value
		want = append(want, fmt.Sprint(series, s.Value))
	}
	for _, s := range vector {
		// Zero equals minus zero, and a fuzzy comparison forgives the last bit.
		if w := wanted[s.Metric.String()]; s.F == w || r.file.Fuzzy && math.Nextafter(s.F, w) == w {
			s.F = w
		}
		got = append(got, fmt.Sprint(s.Metric, s.F))
	}
	return compare(want, got)
}

func compare(want, got []string) error {
	slices.Sort(want)
	slices.Sort(got)
	if slices.Equal(want, got) {
		return nil
	}
	list := func(lines []string) string { return cmp.Or(strings.Join(lines, "\n            "), "nothing") }
	return fmt.Errorf("expected: %s\n       got: %s", list(want), list(got))
}
