package alert

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/prometheus/promql"

	"warren/fleet"
	"warren/fleet/series"
	"warren/internal/retry"
	"warren/programs/telemetry/alert/rule"
)

const (
	ruleTimeout = 2 * time.Minute
	// Changes of presence cause an evaluation only after a pause. Where thousands of machines come
	// or go, it is presenceYield times as long as the last evaluation took, within these bounds.
	presencePause, longestPresencePause = time.Second, 5 * time.Second
	presenceYield                       = 9
	// maxNamedNodes is where selecting all machines gets cheaper than naming some.
	maxNamedNodes = 200
)

// runner evaluates one group. Each has its own goroutine, so that a slow rule
// delays no other group.
type runner struct {
	engine    *Engine
	set       *ruleSet
	group     *rule.Group
	evaluator rule.Evaluator
}

func (e *Engine) newRunner(set *ruleSet, g *rule.Group) *runner {
	return &runner{e, set, g, rule.Evaluator{Engine: e.cfg.Query, Storage: e.cfg.Storage}}
}

// run evaluates at once, and then at multiples of the interval, as the other
// controllers do. Rules about presence are also evaluated when it changes, and
// when one of their alerts is due to fire.
func (r *runner) run(ctx context.Context) {
	var last time.Time
	for ctx.Err() == nil {
		now := time.Now()
		tick := now.Truncate(r.group.Interval)
		next := r.evaluate(ctx, now, tick.Equal(last))
		last = tick
		if r.set.presence[r.group] != nil {
			retry.Pause(ctx, min(max(presenceYield*time.Since(now), presencePause), longestPresencePause))
		}
		pause := min(time.Until(next), r.group.Interval) // the clock may have been set back meanwhile
		retry.PauseOrWake(ctx, pause, r.set.presence[r.group])
	}
}

// evaluate goes through the group once, and tells when it is next due.
func (r *runner) evaluate(ctx context.Context, now time.Time, presenceOnly bool) time.Time {
	e := r.engine
	failures := map[*rule.Rule]error{}
	timings := map[*rule.Rule]timing{}
	for _, each := range r.group.Rules {
		if !presenceOnly || each.ReadsPresence() {
			began := time.Now()
			failures[each] = r.evaluateRule(ctx, each, now)
			timings[each] = timing{began, time.Since(began)}
		}
	}
	next := now.Truncate(r.group.Interval).Add(r.group.Interval)
	if ctx.Err() != nil {
		return next
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	maps.Copy(r.set.timings, timings)
	for each, err := range failures {
		if err != nil {
			r.set.failures[each] = strings.ToValidUTF8(fmt.Sprintf("%.500v", err), "\ufffd")
			continue
		}
		delete(r.set.failures, each)
		if !each.ReadsPresence() {
			continue
		}
		for _, in := range e.state.Active[each.Key] {
			if !in.firing() && in.due.After(now) && in.due.Before(next) {
				next = in.due
			}
		}
	}
	delete(r.set.unevaluated, r.group)
	if len(r.set.unevaluated) == 0 {
		e.evaluatedAt = now
	}
	e.wake.send()
	return next
}

func (r *runner) evaluateRule(ctx context.Context, each *rule.Rule, now time.Time) error {
	ctx, cancel := context.WithTimeout(ctx, ruleTimeout)
	defer cancel()
	if each.Record != "" {
		return r.evaluator.Record(ctx, each, now)
	}
	again, err := r.judge(ctx, each, now)
	if again && err == nil {
		_, err = r.judge(ctx, each, now)
	}
	if err != nil {
		return err
	}
	var samples promql.Vector
	r.engine.mu.Lock()
	for _, in := range r.engine.state.Active[each.Key] {
		if !in.resting() {
			samples = append(samples, rule.AlertSample(in.Labels, in.firing()))
		}
	}
	r.engine.mu.Unlock()
	return r.evaluator.Write(ctx, each, samples, now)
}

// judge evaluates an alerting rule and updates its instances. It passes on the result of that.
func (r *runner) judge(ctx context.Context, each *rule.Rule, now time.Time) (again bool, err error) {
	e := r.engine
	nodes := map[string]bool{}
	devices := map[string]bool{}
	e.mu.Lock()
	for _, in := range e.state.Active[each.Key] {
		switch {
		case in.Node == "":
		case fleet.SourceOf(in.Node) == "":
			nodes[in.Node] = true
		case e.mesh.needsPolls(each, in):
			devices[in.Node] = true
		}
	}
	e.mu.Unlock()

	// Readings are looked up first: one that arrives meanwhile must not count as
	// seen by the rule.
	result := evaluation{set: r.set, rule: each, isDefault: r.set.isDefault[each.Key], now: now, devices: devices, readings: map[string]time.Time{}, measured: map[string]time.Time{}}
	if each.ReadsSamples() {
		if result.readings, err = r.newest(ctx, series.Uptime, nodes, now); err != nil {
			return false, err
		}
	}
	if each.ReadsSamples() || each.ReadsPresence() {
		if result.measured, err = r.newest(ctx, evidence(each), nodes, now); err != nil {
			return false, err
		}
	}
	if err := r.lookUpPolls(ctx, &result, devices); err != nil {
		return false, err
	}
	if result.matches, err = r.matches(ctx, each, now); err != nil {
		return false, err
	}
	if result.isDefault && (each.ReadsSamples() && len(nodes) > 0 || !each.ReadsPresence() && len(devices) > 0) {
		if result.findings, err = r.find(ctx, each, nodes, devices, result.readings, now); err != nil {
			return false, err
		}
	}
	if !each.ReadsPresence() {
		if result.good, err = r.goodPolls(ctx, devices, now); err != nil {
			return false, err
		}
	}

	e.quoteChecks(result.matches)
	e.mu.Lock()
	defer e.mu.Unlock()
	if result.isDefault && each.Alert == clockOff {
		result.matches = e.mesh.blameOwnClock(result.matches)
	}
	return e.rules == r.set && e.state.update(e.mesh, result), nil
}

// evidence names a series that a machine has whenever it has measured what the
// rule is about. Some series exist only while something is wrong. It serves where
// findings do not: for users' own rules, and for readings that have none.
func evidence(r *rule.Rule) string {
	name := r.Metrics[0]
	switch _, ours := series.Lookup(name); {
	case r.ReadsPresence():
		return series.Up
	case !ours, name == series.CheckStatus, name == series.MountUnreadable, name == series.MountReadOnly,
		name == series.CertificateUnreadable, name == series.DiskOverheated, name == series.ServiceRemoved:
		return series.Uptime
	}
	return subjectOf(name).read
}

// newest returns the time of a metric's current sample for those nodes that have one.
func (r *runner) newest(ctx context.Context, metric string, nodes map[string]bool, now time.Time) (map[string]time.Time, error) {
	return r.times(ctx, "max by (node) (timestamp("+ofNodes(metric, nodes)+"))", nodes, now)
}

// times evaluates an expression that gives a time for some nodes.
func (r *runner) times(ctx context.Context, expr string, nodes map[string]bool, now time.Time) (map[string]time.Time, error) {
	out := map[string]time.Time{}
	if len(nodes) == 0 {
		return out, nil
	}
	vector, err := r.evaluator.Query(ctx, expr, now)
	for _, sample := range vector {
		if node := sample.Metric.Get("node"); nodes[node] {
			out[node] = time.UnixMilli(int64(sample.F * 1000))
		}
	}
	return out, err
}

// ofNodes selects the series of a metric for at least these nodes.
func ofNodes(metric string, nodes map[string]bool) string {
	if len(nodes) > maxNamedNodes {
		return metric
	}
	return fmt.Sprintf("%s{node=~%q}", metric, strings.Join(slices.Collect(maps.Keys(nodes)), "|"))
}
