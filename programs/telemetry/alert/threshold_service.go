package alert

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"connectrpc.com/connect/v2"
	"google.golang.org/protobuf/proto"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/api/warren/fleet/v1/fleetv1connect"
	"warren/fleet"
	"warren/fleet/report"
	"warren/internal/rpc"
	"warren/mesh/identity"
	"warren/programs/telemetry/alert/rule"
)

// Thresholds returns the part of ThresholdService that controllers implement.
func (e *Engine) Thresholds() fleetv1connect.ThresholdServiceHandler {
	return thresholdService{engine: e}
}

type thresholdService struct {
	fleetv1connect.UnimplementedThresholdServiceHandler
	engine *Engine
}

// List returns the rules with their thresholds, and the adjustments that the caller may see.
func (s thresholdService) List(ctx context.Context, req *fleetv1.ListThresholdsRequest) (*fleetv1.ListThresholdsResponse, error) {
	scope, m := s.engine.callerScope(ctx)
	set := s.engine.currentRules()
	machine := m.Machine(req.GetNode())
	switch {
	case scope.Name == "" && !scope.All:
		return nil, rpc.Refuse(connect.CodePermissionDenied, "again on a technician's machine", "only technicians may list the thresholds")
	case set == nil:
		return nil, rpc.Refuse(connect.CodeUnavailable, "again in a few seconds", "the controller has not loaded its rules yet")
	case req.GetNode() != "" && (machine == nil || !scope.Has(req.GetNode())):
		return nil, rpc.Refuse(connect.CodeNotFound, "warren devices", "that is no device whose alerts you may read")
	}

	// List the rules, including the alerts that have no rule in the file.
	rules := map[string]*fleetv1.RuleThreshold{rule.Due: {Rule: rule.Due}, rule.DueUnknown: {Rule: rule.DueUnknown}}
	for _, name := range report.ComputedRules() {
		rules[name] = &fleetv1.RuleThreshold{Rule: name}
	}
	for _, name := range []string{fleet.SensorHigh, fleet.SensorLow} {
		rules[name] = newSensorThreshold(name)
	}
	for _, r := range set.asWritten.Rules {
		// A user's own rule may be named after a customer, so a confined reader sees only default
		// rules.
		isSkipped := r.Alert == "" || rules[r.Alert].GetName() != ""
		if isSkipped || !s.engine.defaultNames[r.Alert] && scope.Confined() {
			continue
		}
		rules[r.Alert] = &fleetv1.RuleThreshold{Rule: r.Alert}
		if t := set.thresholds[r]; t != nil {
			rules[r.Alert] = &fleetv1.RuleThreshold{Rule: r.Alert, Name: t.Name, Unit: t.Unit, DefaultValue: t.Default, Min: t.Min, Max: t.Max}
		}
	}

	// Add the adjustments to their rules.
	forReader := m.adjustmentPresenter(scope)
	for name, all := range set.adjustmentsByRule {
		for _, a := range all {
			if a = forReader(a); a == nil || all.isOverridden(a) {
				continue
			}
			if _, value := fleet.ParseSensorLimit(name); value != "" && rules[name] == nil {
				rules[name] = newSensorThreshold(name)
			}
			// A rule that is not listed yet may be named after a customer, so a confined reader
			// does not get it through an adjustment for all machines.
			if rules[name] == nil && a.GetOn() == "" && scope.Confined() {
				continue
			}
			if rules[name] == nil {
				rules[name] = &fleetv1.RuleThreshold{Rule: name, Missing: !set.alertNames[name]}
			}
			rules[name].Adjustments = append(rules[name].Adjustments, a)
		}
		if r := rules[name]; r != nil {
			slices.SortFunc(r.GetAdjustments(), widestFirst)
			// If the request names a device, state which adjustment takes effect for it. Only a
			// rule with a threshold has a Name.
			if a := all.effectiveFor(machine); machine != nil && a != nil && (a.GetOff() || r.GetName() != "") {
				r.Holds = forReader(a)
			}
		}
	}

	return &fleetv1.ListThresholdsResponse{
		Rules: slices.SortedFunc(maps.Values(rules), func(a, b *fleetv1.RuleThreshold) int { return cmp.Compare(a.GetRule(), b.GetRule()) }),
	}, nil
}

// isOverridden reports whether a is an admin's adjustment that a manager has replaced with another
// for the same target. a must have been prepared by adjustmentPresenter, which fills in its
// customer.
func (all adjustments) isOverridden(a *fleetv1.Adjustment) bool {
	return !a.GetDelegated() && a.GetCustomer() != "" && all[adjustmentKey{a.GetCustomer(), a.GetOn()}] != nil
}

func newSensorThreshold(name string) *fleetv1.RuleThreshold {
	return &fleetv1.RuleThreshold{Rule: name, Name: "value", Min: -rule.MaxLimit, Max: rule.MaxLimit, SensorLimit: true}
}

// adjustmentPresenter returns a function that prepares an adjustment for a reader with this scope.
// That function returns a copy with the target's name and the customer filled in, or nil if the
// reader may not see the adjustment.
func (m *meshView) adjustmentPresenter(scope fleet.Scope) func(*fleetv1.Adjustment) *fleetv1.Adjustment {
	customerBySite := map[string]string{} // only the sites where the reader may see something
	for d := range m.Devices() {
		if _, seen := customerBySite[d.GetSite()]; !seen && scope.HasCustomer(d.GetCustomer()) {
			customerBySite[d.GetSite()] = d.GetCustomer()
		}
	}

	return func(a *fleetv1.Adjustment) *fleetv1.Adjustment {
		target := a.GetOn()
		customer := ""
		visible := true
		switch level, name, _ := strings.Cut(a.GetOn(), ":"); level + ":" {
		case fleet.OnCustomer:
			customer = name
		case fleet.OnSite:
			customer, visible = customerBySite[name]
			visible = visible || !scope.Confined()
		case fleet.OnDevice:
			device := m.Machine(name)
			target = device.GetName()
			customer = device.GetCustomer()
			visible = device != nil && scope.Has(name)
		}

		if a.GetDelegated() {
			// A site can have machines of several customers, and a device may have moved.
			visible = strings.HasPrefix(a.GetOn(), fleet.OnSite) || visible && identity.SameCustomer(customer, a.GetCustomer())
			customer = a.GetCustomer()
		}

		if !visible || !scope.HasCustomer(customer) {
			return nil
		}
		a = proto.CloneOf(a)
		a.Target, a.Customer = target, identity.CustomerCode(customer)
		return a
	}
}

// switchedOffRules lists the rules that are switched off for the device node. If node is empty, it
// lists those that are switched off for any device in scope. Each rule appears once for each
// customer.
func (e *Engine) switchedOffRules(m *meshView, scope fleet.Scope, node string) (out []*fleetv1.Adjustment) {
	set := e.currentRules()
	nothingIsAdjusted := set == nil || len(set.adjustmentsByRule) == 0
	if nothingIsAdjusted || node != "" && !scope.Has(node) {
		return nil
	}

	forReader := m.adjustmentPresenter(scope)
	for name, all := range set.adjustmentsByRule {
		if !set.alertNames[name] {
			continue
		}
		if node != "" {
			// For one device, only the adjustment that takes effect there matters.
			all = adjustments{{}: all.effectiveFor(m.Machine(node))}
		}
		for _, a := range all {
			// Skip adjustments that switch nothing off. Also hide a user's own rule that is off for
			// all machines from a confined reader, since its name may name a customer.
			if !a.GetOff() || a.GetOn() == "" && scope.Confined() && !e.defaultNames[name] {
				continue
			}
			if a = forReader(a); a != nil && !all.isOverridden(a) {
				// A site or a device of the provider has no customer either, so Off marks the
				// adjustments that are for all machines.
				out = append(out, &fleetv1.Adjustment{Rule: name, Customer: a.GetCustomer(), Off: a.GetOn() == ""})
			}
		}
	}

	slices.SortFunc(out, func(a, b *fleetv1.Adjustment) int {
		return cmp.Or(cmp.Compare(a.GetRule(), b.GetRule()), cmp.Compare(a.GetCustomer(), b.GetCustomer()))
	})
	return slices.CompactFunc(out, func(a, b *fleetv1.Adjustment) bool { return proto.Equal(a, b) })
}
