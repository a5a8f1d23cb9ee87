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

// Thresholds answers the part of ThresholdService that controllers have.
func (e *Engine) Thresholds() fleetv1connect.ThresholdServiceHandler {
	return thresholdService{engine: e}
}

type thresholdService struct {
	fleetv1connect.UnimplementedThresholdServiceHandler
	engine *Engine
}

// List implements ThresholdService.
func (s thresholdService) List(ctx context.Context, req *fleetv1.ListThresholdsRequest) (*fleetv1.ListThresholdsResponse, error) {
	scope, m := s.engine.caller(ctx)
	set := s.engine.inForce()
	machine := m.Machine(req.GetNode())
	switch {
	case scope.Name == "" && !scope.All:
		return nil, rpc.Refuse(connect.CodePermissionDenied, "again on a technician's machine", "only technicians may list the thresholds")
	case set == nil:
		return nil, rpc.Refuse(connect.CodeUnavailable, "again in a few seconds", "the controller has not loaded its rules yet")
	case req.GetNode() != "" && (machine == nil || !scope.Has(req.GetNode())):
		return nil, rpc.Refuse(connect.CodeNotFound, "warren devices", "that is no device whose alerts you may read")
	}
	rules := map[string]*fleetv1.RuleThreshold{rule.Due: {Rule: rule.Due}, rule.DueUnknown: {Rule: rule.DueUnknown}}
	for _, name := range report.JudgedRules() {
		rules[name] = &fleetv1.RuleThreshold{Rule: name}
	}
	for _, name := range []string{fleet.SensorHigh, fleet.SensorLow} {
		rules[name] = sensorLimitOf(name)
	}
	for _, r := range set.written.Rules {
		// People's own rules may be named after a customer.
		isSkipped := r.Alert == "" || rules[r.Alert].GetName() != ""
		if isSkipped || !s.engine.defaultNames[r.Alert] && scope.Confined() {
			continue
		}
		rules[r.Alert] = &fleetv1.RuleThreshold{Rule: r.Alert}
		if t := set.thresholds[r]; t != nil {
			rules[r.Alert] = &fleetv1.RuleThreshold{Rule: r.Alert, Name: t.Name, Unit: t.Unit, DefaultValue: t.Default, Min: t.Min, Max: t.Max}
		}
	}
	shown := m.showing(scope)
	for name, all := range set.adjusted {
		for _, a := range all {
			if a = shown(a); a == nil || all.overridden(a) {
				continue
			}
			if _, value := fleet.SensorLimit(name); value != "" && rules[name] == nil {
				rules[name] = sensorLimitOf(name)
			}
			if rules[name] == nil && a.GetOn() == "" && scope.Confined() {
				continue
			}
			if rules[name] == nil {
				rules[name] = &fleetv1.RuleThreshold{Rule: name, Missing: !set.names[name]}
			}
			rules[name].Adjustments = append(rules[name].Adjustments, a)
		}
		if r := rules[name]; r != nil {
			slices.SortFunc(r.GetAdjustments(), widestFirst)
			if a := all.holding(machine); machine != nil && a != nil && (a.GetOff() || r.GetName() != "") {
				r.Holds = shown(a)
			}
		}
	}
	return &fleetv1.ListThresholdsResponse{
		Rules: slices.SortedFunc(maps.Values(rules), func(a, b *fleetv1.RuleThreshold) int { return cmp.Compare(a.GetRule(), b.GetRule()) }),
	}, nil
}

// overridden tells that a manager has set another value in the place of an admin's adjustment, which
// is as showing gives it.
func (all adjustments) overridden(a *fleetv1.Adjustment) bool {
	return !a.GetDelegated() && a.GetCustomer() != "" && all[adjustmentKey{a.GetCustomer(), a.GetOn()}] != nil
}

func sensorLimitOf(name string) *fleetv1.RuleThreshold {
	return &fleetv1.RuleThreshold{Rule: name, Name: "value", Min: -rule.MaxLimit, Max: rule.MaxLimit, SensorLimit: true}
}

// showing returns a function that makes of an adjustment what a reader is shown, which may be nil.
func (m *mesh) showing(scope fleet.Scope) func(*fleetv1.Adjustment) *fleetv1.Adjustment {
	sites := map[string]string{} // the customer of each at which the reader may see something
	for d := range m.Devices() {
		if _, seen := sites[d.GetSite()]; !seen && scope.HasCustomer(d.GetCustomer()) {
			sites[d.GetSite()] = d.GetCustomer()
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
			customer, visible = sites[name]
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

// switchedOff lists the rules that are switched off for a device, or else for any that a reader
// may see, once for each customer.
func (e *Engine) switchedOff(m *mesh, scope fleet.Scope, node string) (out []*fleetv1.Adjustment) {
	set := e.inForce()
	nothingIsAdjusted := set == nil || len(set.adjusted) == 0
	if nothingIsAdjusted || node != "" && !scope.Has(node) {
		return nil
	}
	shown := m.showing(scope)
	for name, all := range set.adjusted {
		if !set.names[name] {
			continue
		}
		if node != "" {
			all = adjustments{{}: all.holding(m.Machine(node))}
		}
		for _, a := range all {
			if !a.GetOff() || a.GetOn() == "" && scope.Confined() && !e.defaultNames[name] {
				continue
			}
			if a = shown(a); a != nil && !all.overridden(a) {
				// A site or a device of the provider's own is not everything.
				out = append(out, &fleetv1.Adjustment{Rule: name, Customer: a.GetCustomer(), Off: a.GetOn() == ""})
			}
		}
	}
	slices.SortFunc(out, func(a, b *fleetv1.Adjustment) int {
		return cmp.Or(cmp.Compare(a.GetRule(), b.GetRule()), cmp.Compare(a.GetCustomer(), b.GetCustomer()))
	})
	return slices.CompactFunc(out, func(a, b *fleetv1.Adjustment) bool { return proto.Equal(a, b) })
}
