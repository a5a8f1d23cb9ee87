package monitoring

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/protobuf/proto"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/api/warren/fleet/v1/fleetv1connect"
	"warren/consensus/trust"
	"warren/fleet"
	"warren/fleet/search"
	"warren/mesh/identity"
	"warren/node/controller"
	"warren/node/documents"
	"warren/node/fault"
)

type receiverService struct{ monitor *monitor }

// Edit implements ReceiverService.
func (s receiverService) Edit(ctx context.Context, req *fleetv1.EditReceiversRequest) (*fleetv1.ReceiversFile, error) {
	return s.monitor.settings.EditReceivers(ctx, req)
}

type thresholdService struct{ monitor *monitor }

// List implements ThresholdService.
func (s thresholdService) List(ctx context.Context, req *fleetv1.ListThresholdsRequest) (*fleetv1.ListThresholdsResponse, error) {
	c, err := controller.ClientFor(ctx, s.monitor.caller, s.monitor.controllers, fleetv1connect.NewThresholdServiceClient)
	if err != nil {
		return nil, err
	}
	return c.List(ctx, req)
}

// Set implements ThresholdService.
func (s thresholdService) Set(ctx context.Context, req *fleetv1.SetThresholdRequest) (*fleetv1.SetThresholdResponse, error) {
	m := s.monitor
	who, err := m.caller.WhoManager(ctx)
	if err != nil {
		return nil, err
	}
	list, err := s.List(ctx, &fleetv1.ListThresholdsRequest{})
	if err != nil {
		return nil, err
	}
	removes := strings.TrimSpace(req.GetValue()) == ""
	rule, err := ruleNamed(list.GetRules(), req.GetRule(), removes)
	if err != nil {
		return nil, err
	}
	setting, err := settingOf(rule, req.GetValue())
	if err != nil {
		return nil, err
	}
	targets, err := m.targets(ctx, rule, req.GetSelector())
	if fault.KindOf(err) == fault.NotFound && len(req.GetSeen().GetAdjustments()) > 0 { // a dialog names its target by the adjustment
		err = overtakenAdjustment(rule)
	}
	if err != nil {
		return nil, err
	}
	if rule.GetSensorLimit() && setting.Value != nil {
		if err := m.checkSensorValue(ctx, rule.GetRule(), targets); err != nil {
			return nil, err
		}
	}
	customer, err := m.thresholdsOf(ctx, who, rule, targets)
	if err != nil {
		return nil, err
	}
	named := func(a *fleetv1.Adjustment) bool {
		_, ok := targets[a.GetOn()]
		return ok && a.GetRule() == rule.GetRule()
	}
	// others are a manager's adjustments for an admin, and an admin's for a manager.
	others := slices.DeleteFunc(rule.GetAdjustments(), func(a *fleetv1.Adjustment) bool { return !named(a) || a.GetDelegated() != who.Admin })
	if !who.Admin && removes && len(others) > 0 {
		return nil, fault.New(fault.Denied, "an admin has adjusted %s for %s", rule.GetRule(), others[0].GetTarget()).Try("setting another value, or ask an admin")
	}
	out := &fleetv1.SetThresholdResponse{Before: rule}
	var isOvertaken bool
	err = m.settings.EditThresholds(ctx, customer, req.GetDryRun(), func(all []*fleetv1.Adjustment) (kept []*fleetv1.Adjustment) {
		rule.Adjustments = slices.Clone(others)
		out.After = nil
		for _, a := range all {
			if named(a) {
				shown := proto.CloneOf(a)
				shown.Target = targets[a.GetOn()]
				rule.Adjustments = append(rule.Adjustments, shown)
			} else {
				kept = append(kept, a)
			}
		}
		isOvertaken = req.GetSeen() != nil && !slices.EqualFunc(req.GetSeen().GetAdjustments(), rule.GetAdjustments(), isSameAdjustment)
		if isOvertaken {
			return all
		}
		for _, on := range slices.Sorted(maps.Keys(targets)) {
			if !removes {
				kept = append(kept, &fleetv1.Adjustment{Rule: rule.GetRule(), On: on, Off: setting.GetOff(), Value: setting.Value})
				out.After = append(out.After, &fleetv1.Adjustment{Rule: rule.GetRule(), On: on, Off: setting.GetOff(), Value: setting.Value, Target: targets[on]})
			}
		}
		return kept
	})
	if err == nil && isOvertaken {
		return nil, overtakenAdjustment(rule)
	}
	for _, a := range others {
		if err == nil && who.Admin { // a manager's adjustment would override the admin's
			err = m.settings.EditThresholds(ctx, a.GetCustomer(), req.GetDryRun(), func(all []*fleetv1.Adjustment) []*fleetv1.Adjustment {
				return slices.DeleteFunc(all, named)
			})
		}
	}
	if err == nil && removes && len(rule.GetAdjustments()) == 0 {
		err = fault.New(fault.NotFound, "%s is not adjusted for %.80s", rule.GetRule(), cmp.Or(strings.Join(req.GetSelector(), " "), "everything")).
			Try("warren alerts thresholds %s", rule.GetRule())
	}
	return out, err
}

func overtakenAdjustment(rule *fleetv1.RuleThreshold) error {
	return documents.Overtaken("somebody else has changed this adjustment of %s meanwhile", rule.GetRule())
}

func isSameAdjustment(a, b *fleetv1.Adjustment) bool { return proto.Equal(a, b) }

// thresholdsOf returns the code of the customer into whose own document a manager's adjustments go. It is
// empty for an admin. It refuses targets that are not all of one customer that they manage.
func (m *monitor) thresholdsOf(ctx context.Context, who trust.Technician, rule *fleetv1.RuleThreshold, targets map[string]string) (code string, _ error) {
	if who.Admin {
		return "", nil
	}
	owners := map[string]string{}
	for _, managed := range who.Managed() {
		owners[fleet.OnCustomer+managed] = managed
	}
	for _, a := range rule.GetAdjustments() {
		owners[a.GetOn()] = a.GetCustomer()
	}
	f := m.devices.Finder(ctx)
	all, _ := f.WithAgentless(ctx, f.All(ctx)) // without a controller nothing can be stored either
	for _, d := range all {
		if mandate, ok := who.Mandate(d.Record.GetCustomer()); ok {
			owners[fleet.OnDevice+d.Record.GetId()] = mandate.Customer
			owners[fleet.OnSite+d.Record.GetSite()] = mandate.Customer
		}
	}
	for on := range targets {
		code = cmp.Or(code, owners[on])
		if owners[on] != code || !who.Manages(code) {
			return "", fault.New(fault.Denied, "a manager sets thresholds for one of their customers at a time, or for its sites and devices").
				Try("--on customer:%s", who.Mandates[0].Customer)
		}
	}
	return code, nil
}

// ruleNamed finds a rule in any case. A limit on a sensor's value need not be listed yet.
func ruleNamed(rules []*fleetv1.RuleThreshold, name string, orMissing bool) (*fleetv1.RuleThreshold, error) {
	if alert, value := fleet.SensorLimit(name); alert != "" {
		return sensorLimitRule(rules, alert, value)
	}
	i := slices.IndexFunc(rules, func(r *fleetv1.RuleThreshold) bool {
		return strings.EqualFold(r.GetRule(), name) && (orMissing || !r.GetMissing())
	})
	if i < 0 {
		return nil, fault.New(fault.NotFound, "no alert rule is named %.70q", name).Try("warren alerts thresholds")
	}
	return rules[i], nil
}

// settingOf reads "off", "on" or a threshold of a rule.
func settingOf(rule *fleetv1.RuleThreshold, text string) (*fleetv1.Adjustment, error) {
	switch text = strings.ToLower(strings.TrimSpace(text)); {
	case text == "" || text == "on" || text == "off":
		return &fleetv1.Adjustment{Off: text == "off"}, nil
	case rule.GetName() == "":
		return nil, fault.New(fault.Invalid, "%s has no threshold that can be set", rule.GetRule()).Try("off or on")
	}
	value, err := strconv.ParseFloat(strings.TrimSpace(strings.TrimSuffix(text, strings.ToLower(rule.GetUnit()))), 64)
	within := err == nil && value >= rule.GetMin() && value <= rule.GetMax()
	if !within && rule.GetSensorLimit() {
		return nil, fault.New(fault.Invalid, "the limit of %s is a number, not %.40q", rule.GetRule(), text).Try("a number without a unit, such as 8 or 7.5; warren device SENSOR shows its values")
	}
	if !within {
		return nil, fault.New(fault.Invalid, "the threshold of %s is a number from %s to %s, not %.40q", rule.GetRule(),
			fleet.Quantity(rule.GetMin(), rule.GetUnit()), fleet.Quantity(rule.GetMax(), rule.GetUnit()), text).
			Try("%v, which is the default, or off", rule.GetDefaultValue())
	}
	return &fleetv1.Adjustment{Value: &value}, nil
}

// targets returns what a selector names, as adjustments have it, with how people write each.
func (m *monitor) targets(ctx context.Context, rule *fleetv1.RuleThreshold, selector []string) (map[string]string, error) {
	if len(selector) == 0 {
		return map[string]string{"": ""}, nil
	}
	out := map[string]string{}
	f := m.devices.Finder(ctx)
	all, _ := f.WithAgentless(ctx, f.All(ctx)) // without a controller nothing can be stored either
	for _, word := range selector {
		customer, isCustomer := strings.CutPrefix(word, fleet.OnCustomer)
		code := identity.CustomerCode(customer)
		// What is adjusted already may have no machine left.
		if i := slices.IndexFunc(rule.GetAdjustments(), func(a *fleetv1.Adjustment) bool { return word != "" && (a.GetTarget() == word || a.GetOn() == word) }); i >= 0 {
			out[rule.GetAdjustments()[i].GetOn()] = rule.GetAdjustments()[i].GetTarget()
			continue
		} else if isCustomer && m.machine.View.Now().Policy.Declares(code) && m.caller.Visible(ctx).Customer(code) {
			out[fleet.OnCustomer+code] = fleet.OnCustomer + code
			continue
		} else if strings.TrimSpace(word) == "" || isCustomer && code == "" || word == fleet.OnSite {
			return nil, fault.New(fault.Invalid, "the selector is empty").Try("a device, site:S or customer:C, or no --on for everything")
		}
		devices, err := covered(ctx, f, word, all)
		if err != nil {
			return nil, err
		}
		on, target, err := targetOf(word, devices)
		if err != nil {
			return nil, err
		}
		out[on] = target
	}
	return out, nil
}

// targetOf is the one customer, site or device that a word with these devices names.
func targetOf(word string, devices []search.Device) (on, target string, _ error) {
	var sites []string
	for _, d := range devices {
		sites = append(sites, fleet.OnSite+d.Record.GetSite())
	}
	slices.Sort(sites)
	switch sites = slices.Compact(sites); {
	case len(devices) == 0:
		return "", "", fault.New(fault.NotFound, "no machine matches %.80q", word).Try("warren devices")
	case strings.HasPrefix(word, fleet.OnCustomer):
		on = fleet.OnCustomer + identity.CustomerCode(devices[0].Record.GetCustomer())
		return on, on, nil
	case slices.Contains(sites, word):
		return word, word, nil
	case strings.HasPrefix(word, fleet.OnSite) && len(sites) == 1:
		return sites[0], sites[0], nil
	case strings.HasPrefix(word, fleet.OnSite):
		return "", "", fault.New(fault.Invalid, "%d customers have the %.80s", len(sites), word).Try("%q", sites[0])
	case len(devices) > 1 || search.Group(word) != nil:
		return "", "", fault.New(fault.Invalid, "a threshold is for one device, a site or a customer, and %.80q is none of them", word).
			Try("--on for each device, site:S or customer:C")
	}
	return fleet.OnDevice + devices[0].Record.GetId(), devices[0].Record.GetName(), nil
}
