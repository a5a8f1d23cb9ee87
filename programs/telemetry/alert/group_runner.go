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
	// A group with rules about presence pauses after each evaluation, before a change of presence
	// can trigger the next. The pause is presencePauseFactor times as long as the evaluation took,
	// within these bounds. That limits the load when thousands of machines come or go.
	minPresencePause, maxPresencePause = time.Second, 5 * time.Second
	presencePauseFactor                = 9
	// maxNamedNodes is the most nodes that a selector names. Beyond that, selecting all machines is
	// cheaper.
	maxNamedNodes = 200
)

// groupRunner evaluates one group of rules. Each groupRunner has its own goroutine, so that a slow
// rule delays no other group.
type groupRunner struct {
	engine    *Engine
	rules     *ruleSet
	group     *rule.Group
	evaluator rule.Evaluator
}

func (e *Engine) newGroupRunner(rules *ruleSet, g *rule.Group) *groupRunner {
	return &groupRunner{e, rules, g, rule.Evaluator{Engine: e.cfg.Query, Storage: e.cfg.Storage}}
}

// run evaluates the group at once, and then at multiples of its interval, at the same times as the
// other controllers. Rules about presence are also evaluated when a machine's presence changes, and
// when one of their alerts is due to fire.
func (gr *groupRunner) run(ctx context.Context) {
	var lastTick time.Time
	for ctx.Err() == nil {
		now := time.Now()
		tick := now.Truncate(gr.group.Interval)
		// A second evaluation within one interval covers only the rules about presence.
		next := gr.evaluateGroup(ctx, now, tick.Equal(lastTick))
		lastTick = tick

		if gr.rules.presenceSignals[gr.group] != nil {
			retry.Pause(ctx, min(max(presencePauseFactor*time.Since(now), minPresencePause), maxPresencePause))
		}
		pause := min(time.Until(next), gr.group.Interval) // the clock may have been set back meanwhile
		retry.PauseOrWake(ctx, pause, gr.rules.presenceSignals[gr.group])
	}
}

// evaluateGroup evaluates the group's rules once, or with presenceOnly just those about presence.
// It returns when the group is next due.
func (gr *groupRunner) evaluateGroup(ctx context.Context, now time.Time, presenceOnly bool) time.Time {
	e := gr.engine
	failures := map[*rule.Rule]error{}
	timings := map[*rule.Rule]timing{}
	for _, r := range gr.group.Rules {
		if !presenceOnly || r.ReadsPresence() {
			began := time.Now()
			failures[r] = gr.evaluateRule(ctx, r, now)
			timings[r] = timing{began, time.Since(began)}
		}
	}

	next := now.Truncate(gr.group.Interval).Add(gr.group.Interval)
	if ctx.Err() != nil {
		return next
	}

	e.mu.Lock()
	defer e.mu.Unlock()
	maps.Copy(gr.rules.timings, timings)
	for r, err := range failures {
		if err != nil {
			gr.rules.failures[r] = strings.ToValidUTF8(fmt.Sprintf("%.500v", err), "\ufffd")
			continue
		}
		delete(gr.rules.failures, r)
		// Come back early if a pending alert about presence is due to fire.
		if !r.ReadsPresence() {
			continue
		}
		for _, in := range e.state.Active[r.Key] {
			if !in.isFiring() && in.firesAt.After(now) && in.firesAt.Before(next) {
				next = in.firesAt
			}
		}
	}

	delete(gr.rules.unevaluated, gr.group)
	if len(gr.rules.unevaluated) == 0 {
		e.evaluatedAt = now
	}
	e.wake.send()
	return next
}

// evaluateRule evaluates one rule and stores the series that it produces. For an alerting rule,
// that is the series ALERTS.
func (gr *groupRunner) evaluateRule(ctx context.Context, r *rule.Rule, now time.Time) error {
	ctx, cancel := context.WithTimeout(ctx, ruleTimeout)
	defer cancel()
	if r.Record != "" {
		return gr.evaluator.Record(ctx, r, now)
	}

	needsSecondPass, err := gr.evaluateAlerts(ctx, r, now)
	if needsSecondPass && err == nil {
		_, err = gr.evaluateAlerts(ctx, r, now)
	}
	if err != nil {
		return err
	}

	var samples promql.Vector
	gr.engine.mu.Lock()
	for _, in := range gr.engine.state.Active[r.Key] {
		if !in.isStoppedOnPurpose() {
			samples = append(samples, rule.AlertSample(in.Labels, in.isFiring()))
		}
	}
	gr.engine.mu.Unlock()
	return gr.evaluator.Write(ctx, r, samples, now)
}

// evaluateAlerts evaluates an alerting rule and updates its instances. It reports whether some
// instances need a second evaluation, which looks up their polls.
func (gr *groupRunner) evaluateAlerts(ctx context.Context, r *rule.Rule, now time.Time) (needsSecondPass bool, err error) {
	e := gr.engine

	// Find the machines and the polled devices that already have an alert of this rule.
	nodes := map[string]bool{}
	devices := map[string]bool{}
	e.mu.Lock()
	for _, in := range e.state.Active[r.Key] {
		// An alert without a node has no readings to look up. An ID without a source belongs to a
		// machine with an agent, and any other ID to a polled device.
		switch {
		case in.Node == "":
		case fleet.SourceOf(in.Node) == "":
			nodes[in.Node] = true
		case e.mesh.needsPolls(r, in):
			devices[in.Node] = true
		}
	}
	e.mu.Unlock()

	// The times of the readings are looked up first: a reading that arrives later must not count as
	// seen by the rule.
	result := evaluation{rules: gr.rules, rule: r, isDefault: gr.rules.isDefault[r.Key], now: now, lookedUpDevices: devices, readingTimes: map[string]time.Time{}, measuredTimes: map[string]time.Time{}}
	if r.ReadsSamples() {
		if result.readingTimes, err = gr.latestSampleTimes(ctx, series.Uptime, nodes, now); err != nil {
			return false, err
		}
	}
	if r.ReadsSamples() || r.ReadsPresence() {
		if result.measuredTimes, err = gr.latestSampleTimes(ctx, measurementMetric(r), nodes, now); err != nil {
			return false, err
		}
	}
	if err := gr.lookUpPolls(ctx, &result, devices); err != nil {
		return false, err
	}

	if result.matches, err = gr.adjustedMatches(ctx, r, now); err != nil {
		return false, err
	}

	// For a default rule, collect the evidence that shows whether a thing that no longer matches
	// has recovered, was removed or was not read.
	if result.isDefault && (r.ReadsSamples() && len(nodes) > 0 || !r.ReadsPresence() && len(devices) > 0) {
		if result.evidence, err = gr.collectEvidence(ctx, r, nodes, devices, result.readingTimes, now); err != nil {
			return false, err
		}
	}
	if !r.ReadsPresence() {
		if result.goodPollTimes, err = gr.queryGoodPolls(ctx, devices, now); err != nil {
			return false, err
		}
	}

	e.addCheckOutputs(result.matches)
	e.mu.Lock()
	defer e.mu.Unlock()
	if result.isDefault && r.Alert == clockOffRule {
		result.matches = e.mesh.blameOwnClock(result.matches)
	}
	// The result is discarded if other rules have come into force meanwhile.
	return e.rules == gr.rules && e.state.applyEvaluation(e.mesh, result), nil
}

// measurementMetric returns a metric that a machine reports whenever it has measured what the rule
// is about. That is not always the rule's own metric, since some series exist only while something
// is wrong. It is used where there is no verdict: for users' own rules, and for readings that do
// not say what they left out.
func measurementMetric(r *rule.Rule) string {
	name := r.Metrics[0]
	switch _, isWarrenMetric := series.Lookup(name); {
	case r.ReadsPresence():
		return series.Up
	case !isWarrenMetric, name == series.CheckStatus, name == series.MountUnreadable, name == series.MountReadOnly,
		name == series.CertificateUnreadable, name == series.DiskOverheated, name == series.ServiceRemoved:
		return series.Uptime
	}
	return relatedMetricsOf(name).readMetric
}

// latestSampleTimes returns the time of the current sample of metric, for each of the nodes that
// has one.
func (gr *groupRunner) latestSampleTimes(ctx context.Context, metric string, nodes map[string]bool, now time.Time) (map[string]time.Time, error) {
	return gr.queryTimes(ctx, "max by (node) (timestamp("+nodeSelector(metric, nodes)+"))", nodes, now)
}

// queryTimes evaluates an expression whose values are Unix seconds, and returns the time for each
// of the nodes that it has a value for.
func (gr *groupRunner) queryTimes(ctx context.Context, expr string, nodes map[string]bool, now time.Time) (map[string]time.Time, error) {
	out := map[string]time.Time{}
	if len(nodes) == 0 {
		return out, nil
	}

	vector, err := gr.evaluator.Query(ctx, expr, now)
	for _, sample := range vector {
		if node := sample.Metric.Get("node"); nodes[node] {
			out[node] = time.UnixMilli(int64(sample.F * 1000))
		}
	}
	return out, err
}

// nodeSelector returns a selector for the series of metric that covers at least the given nodes.
func nodeSelector(metric string, nodes map[string]bool) string {
	if len(nodes) > maxNamedNodes {
		return metric
	}
	return fmt.Sprintf("%s{node=~%q}", metric, strings.Join(slices.Collect(maps.Keys(nodes)), "|"))
}
