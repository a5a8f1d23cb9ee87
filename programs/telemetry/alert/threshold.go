package alert

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/prometheus/promql"
	"google.golang.org/protobuf/proto"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
	"warren/mesh/identity"
	"warren/programs/telemetry/alert/rule"
)

// adjustments holds the adjustments of one rule. An adjustment sets the rule's threshold, or
// switches the rule on or off, for all machines or for a customer, a site or a device.
type adjustments map[adjustmentKey]*fleetv1.Adjustment

// adjustmentKey identifies an adjustment within its rule. on is the adjustment's target, as in
// fleetv1.Adjustment. customer is empty for an admin's adjustment. For a manager's adjustment it is
// the code of the customer, to whose machines the adjustment is limited.
type adjustmentKey struct{ customer, on string }

// readAdjustments parses the admins' document and the customers' documents, and returns their
// adjustments by rule name. It returns an error only for the admins' document, since a customer's
// manager must not be able to spoil anything for others.
func readAdjustments(documents []*fleetv1.Document) (out map[string]adjustments, adminErr error) {
	out = map[string]adjustments{}
	for _, d := range documents {
		delegated := d.GetKind() == fleet.CustomerThresholdsDocument
		var all fleetv1.Adjustments
		if err := proto.Unmarshal(d.GetBody(), &all); err != nil {
			if !delegated {
				adminErr = err
			}
			continue
		}

		for _, a := range all.GetAdjustments() {
			// All customers share one query with the widest threshold, and NaN would make that
			// query match nothing.
			isOutOfRange := math.IsNaN(a.GetValue()) || math.Abs(a.GetValue()) > rule.MaxLimit
			if delegated && (a.GetOn() == "" || isOutOfRange) {
				continue
			}
			a.Delegated = delegated
			a.Customer = d.GetName()
			if out[a.GetRule()] == nil {
				out[a.GetRule()] = adjustments{}
			}
			out[a.GetRule()][adjustmentKey{a.GetCustomer(), a.GetOn()}] = a
		}
	}
	return out, adminErr
}

// effectiveFor returns the adjustment that takes effect for the machine m, or nil if the rule
// applies as it was written. The most specific adjustment decides whether the rule is on, and the
// most specific one with a value sets the threshold.
func (all adjustments) effectiveFor(m *fleetv1.Machine) *fleetv1.Adjustment {
	if len(all) == 0 {
		return nil
	}

	source := fleet.SourceOf(m.GetId())
	if source != "" {
		source = fleet.DeviceID(source, "")
	}

	switchedOn := false
	code := identity.CustomerCode(m.GetCustomer())
	// Try the targets from the most specific to the widest. For each target, a manager's adjustment
	// comes before an admin's. An adjustment without a value only switches the rule on, so the
	// search continues and ignores any wider adjustment that switches it off.
	for _, target := range [...]string{
		fleet.OnDevice + m.GetId(), fleet.OnDevice + source, fleet.OnSite + m.GetSite(), fleet.OnCustomer + code, "",
	} {
		switch a := cmp.Or(all[adjustmentKey{code, target}], all[adjustmentKey{on: target}]); {
		case a == nil:
		case a.GetOff() && !switchedOn, !a.GetOff() && a.Value != nil:
			return a
		default:
			switchedOn = true
		}
	}
	return nil
}

// adjustedLimit is a threshold that people have set, in the form in which an instance stores it.
type adjustedLimit struct {
	Value float64
	// Level is "customer", "site" or "device", or empty if the threshold is set for all machines.
	Unit, Level string
}

// limitOf returns the adjusted threshold of the rule r for the machine m, or nil if the rule's own
// threshold applies.
func (set *ruleSet) limitOf(r *rule.Rule, m *fleetv1.Machine) *adjustedLimit {
	t, a := set.thresholds[r], set.adjustmentsByRule[r.AdjustmentName()].effectiveFor(m)
	if t == nil || a == nil || a.Value == nil {
		return nil
	}
	level, _, _ := strings.Cut(a.GetOn(), ":")
	return &adjustedLimit{a.GetValue(), t.Unit, level}
}

// addToAlert states in an alert which threshold applied. It does nothing if l is nil.
func (l *adjustedLimit) addToAlert(a *fleetv1.Alert) {
	if l == nil {
		return
	}

	a.Threshold = &fleetv1.Adjustment{On: l.Level, Value: new(l.Value)}
	a.ThresholdUnit = l.Unit
	where := "all machines"
	if l.Level != "" {
		where = "this " + l.Level
	}
	if a.GetName() == "BackupMissing" { // the only summary that spells out its threshold
		a.Summary = strings.Replace(a.GetSummary(), "over two days", "over "+fleet.FormatQuantity(l.Value, l.Unit), 1)
	}

	threshold := fmt.Sprintf("%s, set for %s", fleet.FormatQuantity(l.Value, l.Unit), where)
	if a.GetName() != "DiskFull" || !a.GetDefaultRule() {
		a.Summary += " (threshold " + threshold + ")"
		return
	}
	// The summary of DiskFull is the title of many tickets and messages, so the threshold goes into
	// an annotation instead.
	annotations := map[string]string{"threshold": threshold}
	maps.Copy(annotations, a.GetAnnotations())
	a.Annotations = annotations
}

// isSwitchedOff reports whether an instance's rule is switched off for its machine.
func (set *ruleSet) isSwitchedOff(m *meshView, in *instance) bool {
	// A limit on a sensor's value is on only where it has a threshold.
	if _, value := fleet.ParseSensorLimit(in.Rule); value != "" {
		a := set.adjustmentsByRule[in.Rule].effectiveFor(in.machineIn(m))
		return a == nil || a.GetOff()
	}
	all := set.adjustmentsByRule[in.Labels["alertname"]]
	return len(all) > 0 && all.effectiveFor(in.machineIn(m)).GetOff()
}

// switchOff ends an instance because its rule was switched off, without claiming that it has
// recovered.
func (s *state) switchOff(m *meshView, in *instance, now time.Time) {
	if o := s.Outages[in.Outage]; o != nil {
		o.SwitchedOff = true
	}
	in.switchedOff = true
	s.endInstance(m, in, now)
}

// pendingTime returns how long the rule must match before an instance fires: the rule's "for", or
// its adjusted value.
func (ev evaluation) pendingTime(in *instance) time.Duration {
	if t := ev.rules.thresholds[ev.rule]; t != nil && t.Wait != 0 && in.Limit != nil {
		return time.Duration(in.Limit.Value * float64(t.Wait))
	}
	return time.Duration(ev.rule.For)
}

// adjustedMatches evaluates an alerting rule with its adjustments. However many adjustments there
// are, it makes one query with the widest threshold, and then compares each result with the
// threshold of its machine.
func (gr *groupRunner) adjustedMatches(ctx context.Context, r *rule.Rule, now time.Time) ([]rule.Match, error) {
	adjusted := gr.rules.adjustmentsByRule[r.AdjustmentName()]
	t := gr.rules.thresholds[r]
	if len(adjusted) == 0 {
		return gr.evaluator.Matches(ctx, r, now)
	}

	// Query with the widest threshold that applies to any machine.
	expr := r.Expr
	widest := 0.0
	if t != nil && t.Wait != 0 {
		// The threshold is the rule's "for", so it does not affect the query.
		t = nil
	} else if t != nil {
		widest = t.Default
		for _, a := range adjusted {
			if a.Value != nil {
				widest = t.Wider(widest, a.GetValue())
			}
		}
		expr = t.Expr(r, widest)
	}

	vector, err := gr.evaluator.Query(ctx, expr, r.QueryTime(now))
	if err != nil {
		return nil, err
	}

	m, firingLimits := gr.firingThresholds(r, t)
	// An indirect threshold cannot be compared with a result's value, so it needs a query of its
	// own. exactResults caches those queries, by threshold and then by the hash of the labels.
	exactResults := map[float64]map[uint64]promql.Sample{}
	var kept promql.Vector
	for _, sample := range vector {
		machine, _ := m.machineOf(sample.Metric)
		if machine == nil {
			machine = &fleetv1.Machine{Site: sample.Metric.Get("site"), Customer: sample.Metric.Get("customer")}
		}
		a := adjusted.effectiveFor(machine)
		if a.GetOff() {
			continue
		}

		// Keep the result if it exceeds the threshold of its own machine. Without a threshold,
		// every result is kept.
		keep := t == nil
		if t != nil {
			threshold := t.Default
			if a != nil {
				threshold = a.GetValue()
			}
			if t.Indirect && exactResults[threshold] == nil { // few machines get this far
				if exactResults[threshold], err = gr.queryByLabels(ctx, t.Expr(r, threshold), r.QueryTime(now)); err != nil {
					return nil, err
				}
			}
			if t.Indirect {
				sample, keep = exactResults[threshold][labelsHash(sample)]
			} else if keep = t.Exceeds(sample.F, threshold); !keep && t.Hysteresis != 0 && t.Exceeds(sample.F, threshold-t.Hysteresis) {
				// Between the threshold and its hysteresis, keep only an alert that already fires
				// at this threshold.
				id, _ := identifyAlert(r, machine, m.Agentless.InDeviceSet(machine.GetId()), sample.Metric)
				firingLimit, isFiring := firingLimits[id]
				keep = isFiring && firingLimit == threshold
			}
		}
		if keep {
			kept = append(kept, sample)
		}
	}

	return gr.evaluator.MatchesOf(ctx, r, kept, now)
}

// firingThresholds returns the current mesh, and the threshold of each firing instance of the rule
// r, by alert ID. The map is empty if t is nil or has no hysteresis.
func (gr *groupRunner) firingThresholds(r *rule.Rule, t *rule.Threshold) (*meshView, map[string]float64) {
	gr.engine.mu.Lock()
	defer gr.engine.mu.Unlock()
	out := map[string]float64{}
	for id, in := range gr.engine.state.Active[r.Key] {
		if t != nil && t.Hysteresis != 0 && in.isFiring() {
			out[id] = cmp.Or(in.Limit, &adjustedLimit{Value: t.Default}).Value
		}
	}
	return gr.engine.mesh, out
}

// labelsHash returns a hash of a sample's labels. It leaves out the metric's name, which differs
// between the operands of an "or".
func labelsHash(sample promql.Sample) uint64 {
	hash, _ := sample.Metric.HashWithoutLabels(nil)
	return hash
}

// queryByLabels evaluates expr and returns the samples by their labelsHash.
func (gr *groupRunner) queryByLabels(ctx context.Context, expr string, at time.Time) (map[uint64]promql.Sample, error) {
	vector, err := gr.evaluator.Query(ctx, expr, at)
	out := make(map[uint64]promql.Sample, len(vector))
	for _, sample := range vector {
		out[labelsHash(sample)] = sample
	}
	return out, err
}

// widestFirst orders adjustments by their targets: all machines first, then customers, sites and
// single devices.
func widestFirst(a, b *fleetv1.Adjustment) int {
	level := func(a *fleetv1.Adjustment) int {
		return slices.IndexFunc([]string{fleet.OnCustomer, fleet.OnSite, fleet.OnDevice}, func(on string) bool { return strings.HasPrefix(a.GetOn(), on) })
	}
	return cmp.Or(level(a)-level(b), cmp.Compare(a.GetTarget(), b.GetTarget()))
}
