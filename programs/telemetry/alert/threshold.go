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

// adjustments holds the adjusted thresholds of one rule, keyed by what each applies to.
type adjustments map[adjustmentKey]*fleetv1.Adjustment

// adjustmentKey is what an adjustment is on. customer is the code of the customer in whose own document it
// stands, and to whose machines it is limited. It is empty for an admin's adjustment.
type adjustmentKey struct{ customer, on string }

// readAdjustments returns those of the mesh's document and of the customers', by the names of their
// rules. The error is about the mesh's document, since a manager must not spoil anything for others.
func readAdjustments(documents []*fleetv1.Document) (out map[string]adjustments, unreadable error) {
	out = map[string]adjustments{}
	for _, d := range documents {
		delegated := d.GetKind() == fleet.CustomerThresholdsDocument
		var all fleetv1.Adjustments
		if err := proto.Unmarshal(d.GetBody(), &all); err != nil {
			if !delegated {
				unreadable = err
			}
			continue
		}
		for _, a := range all.GetAdjustments() {
			// All customers share one query with the widest value, which NaN would empty.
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
	return out, unreadable
}

// holding is the adjustment that decides for a machine, or nil where the rule is as it was
// written. The nearest says whether the rule is on, and the nearest with a value sets the threshold.
func (all adjustments) holding(m *fleetv1.Machine) *fleetv1.Adjustment {
	if len(all) == 0 {
		return nil
	}
	source := fleet.SourceOf(m.GetId())
	if source != "" {
		source = fleet.DeviceID(source, "")
	}
	on := false
	code := identity.CustomerCode(m.GetCustomer())
	for _, scope := range [...]string{
		fleet.OnDevice + m.GetId(), fleet.OnDevice + source, fleet.OnSite + m.GetSite(), fleet.OnCustomer + code, "",
	} {
		switch a := cmp.Or(all[adjustmentKey{code, scope}], all[adjustmentKey{on: scope}]); {
		case a == nil:
		case a.GetOff() && !on, !a.GetOff() && a.Value != nil:
			return a
		default:
			on = true
		}
	}
	return nil
}

// limit is a threshold that people have set, as an instance remembers it.
type limit struct {
	Value float64
	// Level is "customer", "site" or "device", or empty for everything.
	Unit, Level string
}

// limitOf is nil where the rule's own threshold holds for a machine.
func (set *ruleSet) limitOf(r *rule.Rule, m *fleetv1.Machine) *limit {
	t, a := set.thresholds[r], set.adjusted[r.Adjusted()].holding(m)
	if t == nil || a == nil || a.Value == nil {
		return nil
	}
	level, _, _ := strings.Cut(a.GetOn(), ":")
	return &limit{a.GetValue(), t.Unit, level}
}

// describe says in an alert which threshold held.
func (l *limit) describe(a *fleetv1.Alert) {
	if l == nil {
		return
	}
	a.Threshold = &fleetv1.Adjustment{On: l.Level, Value: new(l.Value)}
	a.ThresholdUnit = l.Unit
	where := "all machines"
	if l.Level != "" {
		where = "this " + l.Level
	}
	if a.GetName() == "BackupMissing" { // the one summary that has its threshold in words
		a.Summary = strings.Replace(a.GetSummary(), "over two days", "over "+fleet.Quantity(l.Value, l.Unit), 1)
	}

	threshold := fmt.Sprintf("%s, set for %s", fleet.Quantity(l.Value, l.Unit), where)
	if a.GetName() != "DiskFull" || !a.GetDefaultRule() {
		a.Summary += " (threshold " + threshold + ")"
		return
	}
	// This summary is the title of many tickets and messages, so its threshold stands apart.
	annotations := map[string]string{"threshold": threshold}
	maps.Copy(annotations, a.GetAnnotations())
	a.Annotations = annotations
}

// switchedOff reports whether an instance's rule is switched off for its machine.
func (set *ruleSet) switchedOff(m *mesh, in *instance) bool {
	if _, value := fleet.SensorLimit(in.Rule); value != "" { // it holds only where it has a threshold
		a := set.adjusted[in.Rule].holding(in.machine(m))
		return a == nil || a.GetOff()
	}
	all := set.adjusted[in.Labels["alertname"]]
	return len(all) > 0 && all.holding(in.machine(m)).GetOff()
}

// switchOff ends an instance without saying that it has recovered.
func (s *state) switchOff(m *mesh, in *instance, now time.Time) {
	if o := s.Outages[in.Outage]; o != nil {
		o.SwitchedOff = true
	}
	in.switchedOff = true
	s.end(m, in, now)
}

// wait is how long the rule has to hold before an instance fires.
func (ev evaluation) wait(in *instance) time.Duration {
	if t := ev.set.thresholds[ev.rule]; t != nil && t.Wait != 0 && in.Limit != nil {
		return time.Duration(in.Limit.Value * float64(t.Wait))
	}
	return time.Duration(ev.rule.For)
}

// matches evaluates an alerting rule with its adjustments. However many those are, it makes one
// query, with the widest threshold, and holds each result against that of its machine.
func (r *runner) matches(ctx context.Context, each *rule.Rule, now time.Time) ([]rule.Match, error) {
	all := r.set.adjusted[each.Adjusted()]
	t := r.set.thresholds[each]
	if len(all) == 0 {
		return r.evaluator.Matches(ctx, each, now)
	}
	expr := each.Expr
	widest := 0.0
	if t != nil && t.Wait != 0 {
		t = nil
	} else if t != nil {
		widest = t.Default
		for _, a := range all {
			if a.Value != nil {
				widest = t.Wider(widest, a.GetValue())
			}
		}
		expr = t.Expr(each, widest)
	}
	vector, err := r.evaluator.Query(ctx, expr, each.Due(now))
	if err != nil {
		return nil, err
	}
	m, firesAt := r.firing(each, t)
	exact := map[float64]map[uint64]promql.Sample{}
	var kept promql.Vector
	for _, sample := range vector {
		machine, _ := m.machineOf(sample.Metric)
		if machine == nil {
			machine = &fleetv1.Machine{Site: sample.Metric.Get("site"), Customer: sample.Metric.Get("customer")}
		}
		a := all.holding(machine)
		if a.GetOff() {
			continue
		}
		keep := t == nil
		if t != nil {
			value := t.Default
			if a != nil {
				value = a.GetValue()
			}
			if t.Indirect && exact[value] == nil { // few machines get this far
				if exact[value], err = r.byLabels(ctx, t.Expr(each, value), each.Due(now)); err != nil {
					return nil, err
				}
			}
			if t.Indirect {
				sample, keep = exact[value][labelsOf(sample)]
			} else if keep = t.Exceeds(sample.F, value); !keep && t.Release != 0 && t.Exceeds(sample.F, value-t.Release) {
				id, _ := identify(each, machine, m.Agentless.InDeviceSet(machine.GetId()), sample.Metric)
				at, firing := firesAt[id]
				keep = firing && at == value
			}
		}
		if keep {
			kept = append(kept, sample)
		}
	}
	return r.evaluator.MatchesOf(ctx, each, kept, now)
}

// firing returns the mesh, and the threshold of each instance of a rule that is firing. t may be nil.
func (r *runner) firing(each *rule.Rule, t *rule.Threshold) (*mesh, map[string]float64) {
	r.engine.mu.Lock()
	defer r.engine.mu.Unlock()
	out := map[string]float64{}
	for id, in := range r.engine.state.Active[each.Key] {
		if t != nil && t.Release != 0 && in.firing() {
			out[id] = cmp.Or(in.Limit, &limit{Value: t.Default}).Value
		}
	}
	return r.engine.mesh, out
}

// labelsOf is a hash of a sample's labels without the name, which the parts of an "or" differ in.
func labelsOf(sample promql.Sample) uint64 {
	hash, _ := sample.Metric.HashWithoutLabels(nil)
	return hash
}

func (r *runner) byLabels(ctx context.Context, expr string, at time.Time) (map[uint64]promql.Sample, error) {
	vector, err := r.evaluator.Query(ctx, expr, at)
	out := make(map[uint64]promql.Sample, len(vector))
	for _, sample := range vector {
		out[labelsOf(sample)] = sample
	}
	return out, err
}

// widestFirst orders adjustments from everything to single devices.
func widestFirst(a, b *fleetv1.Adjustment) int {
	level := func(a *fleetv1.Adjustment) int {
		return slices.IndexFunc([]string{fleet.OnCustomer, fleet.OnSite, fleet.OnDevice}, func(on string) bool { return strings.HasPrefix(a.GetOn(), on) })
	}
	return cmp.Or(level(a)-level(b), cmp.Compare(a.GetTarget(), b.GetTarget()))
}
