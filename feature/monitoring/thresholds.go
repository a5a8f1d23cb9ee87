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

// receiverService implements ReceiverService on the technician's node.
type receiverService struct{ monitor *monitor }

// Edit implements ReceiverService.
func (s receiverService) Edit(ctx context.Context, req *fleetv1.EditReceiversRequest) (*fleetv1.ReceiversFile, error) {
	return s.monitor.settings.EditReceivers(ctx, req)
}

// thresholdService implements ThresholdService on the technician's node. It lists and changes
// adjustments, which set an alert rule's threshold, or switch the rule off or on, for some targets.
type thresholdService struct{ monitor *monitor }

// List implements ThresholdService.
func (s thresholdService) List(ctx context.Context, req *fleetv1.ListThresholdsRequest) (*fleetv1.ListThresholdsResponse, error) {
	c, err := controller.ClientFor(ctx, s.monitor.caller, s.monitor.controllers, fleetv1connect.NewThresholdServiceClient)
	if err != nil {
		return nil, err
	}
	return c.List(ctx, req)
}

// Set implements ThresholdService. It sets one rule's adjustment for the selected targets, or
// removes the adjustment if the value is empty.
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

	isRemoval := strings.TrimSpace(req.GetValue()) == ""
	rule, err := findRule(list.GetRules(), req.GetRule(), isRemoval)
	if err != nil {
		return nil, err
	}
	setting, err := parseAdjustment(rule, req.GetValue())
	if err != nil {
		return nil, err
	}

	targets, err := m.resolveTargets(ctx, rule, req.GetSelector())
	// A dialog names its target by an existing adjustment. If that is not found, somebody else has
	// just changed it.
	if fault.KindOf(err) == fault.NotFound && len(req.GetSeen().GetAdjustments()) > 0 {
		err = adjustmentConflictError(rule)
	}
	if err != nil {
		return nil, err
	}
	if rule.GetSensorLimit() && setting.Value != nil {
		if err := m.checkSensorValue(ctx, rule.GetRule(), targets); err != nil {
			return nil, err
		}
	}

	customer, err := m.customerOfTargets(ctx, who, rule, targets)
	if err != nil {
		return nil, err
	}

	isTargeted := func(a *fleetv1.Adjustment) bool {
		_, ok := targets[a.GetOn()]
		return ok && a.GetRule() == rule.GetRule()
	}
	// Admins and managers keep their adjustments in separate documents. otherSide holds the
	// targeted adjustments that are not in the caller's document: a manager's if the caller is an
	// admin, and an admin's if the caller is a manager.
	otherSide := slices.DeleteFunc(rule.GetAdjustments(), func(a *fleetv1.Adjustment) bool { return !isTargeted(a) || a.GetDelegated() != who.Admin })
	if !who.Admin && isRemoval && len(otherSide) > 0 {
		return nil, fault.New(fault.Denied, "an admin has adjusted %s for %s", rule.GetRule(), otherSide[0].GetTarget()).Try("setting another value, or ask an admin").
			Says(fault.SetByAdmin)
	}

	// Replace the targeted adjustments in the caller's document. The callback runs again if
	// somebody else writes first. It collects the old adjustments in rule, which is out.Before.
	out := &fleetv1.SetThresholdResponse{Before: rule}
	var hasConflict bool
	err = m.settings.EditThresholds(ctx, customer, req.GetDryRun(), func(all []*fleetv1.Adjustment) (kept []*fleetv1.Adjustment) {
		rule.Adjustments = slices.Clone(otherSide)
		out.After = nil
		for _, a := range all {
			if isTargeted(a) {
				shown := proto.CloneOf(a)
				shown.Target = targets[a.GetOn()]
				rule.Adjustments = append(rule.Adjustments, shown)
			} else {
				kept = append(kept, a)
			}
		}

		hasConflict = req.GetSeen() != nil && !slices.EqualFunc(req.GetSeen().GetAdjustments(), rule.GetAdjustments(), isSameAdjustment)
		if hasConflict {
			return all
		}

		for _, on := range slices.Sorted(maps.Keys(targets)) {
			if !isRemoval {
				kept = append(kept, &fleetv1.Adjustment{Rule: rule.GetRule(), On: on, Off: setting.GetOff(), Value: setting.Value})
				out.After = append(out.After, &fleetv1.Adjustment{Rule: rule.GetRule(), On: on, Off: setting.GetOff(), Value: setting.Value, Target: targets[on]})
			}
		}
		return kept
	})
	if err == nil && hasConflict {
		return nil, adjustmentConflictError(rule)
	}

	// An admin's change also removes the managers' adjustments, which would otherwise override it.
	for _, a := range otherSide {
		if err == nil && who.Admin {
			err = m.settings.EditThresholds(ctx, a.GetCustomer(), req.GetDryRun(), func(all []*fleetv1.Adjustment) []*fleetv1.Adjustment {
				return slices.DeleteFunc(all, isTargeted)
			})
		}
	}

	if err == nil && isRemoval && len(rule.GetAdjustments()) == 0 {
		err = fault.New(fault.NotFound, "%s is not adjusted for %.80s", rule.GetRule(), cmp.Or(strings.Join(req.GetSelector(), " "), "everything")).
			Try("warren alerts thresholds %s", rule.GetRule()).Says(fault.DoneAlready)
	}
	return out, err
}

func adjustmentConflictError(rule *fleetv1.RuleThreshold) error {
	return documents.Overtaken("somebody else has changed this adjustment of %s meanwhile", rule.GetRule())
}

func isSameAdjustment(a, b *fleetv1.Adjustment) bool { return proto.Equal(a, b) }

// customerOfTargets returns the code of the customer in whose own document a manager's adjustments
// are stored. It fails unless all targets belong to one customer of that manager. For an admin it
// returns "".
func (m *monitor) customerOfTargets(ctx context.Context, who trust.Technician, rule *fleetv1.RuleThreshold, targets map[string]string) (code string, _ error) {
	if who.Admin {
		return "", nil
	}

	// Map each possible target to its customer: the manager's customers themselves, the targets of
	// existing adjustments, and the devices and sites that the manager's mandates cover.
	customerByTarget := map[string]string{}
	for _, managed := range who.Managed() {
		customerByTarget[fleet.OnCustomer+managed] = managed
	}
	for _, a := range rule.GetAdjustments() {
		customerByTarget[a.GetOn()] = a.GetCustomer()
	}

	finder := m.devices.Finder(ctx)
	// An error can be ignored: without a controller nothing can be stored either.
	all, _ := finder.WithAgentless(ctx, finder.All(ctx))
	for _, d := range all {
		if mandate, ok := who.Mandate(d.Record.GetCustomer()); ok {
			customerByTarget[fleet.OnDevice+d.Record.GetId()] = mandate.Customer
			customerByTarget[fleet.OnSite+d.Record.GetSite()] = mandate.Customer
		}
	}

	// The first target decides the customer, and all others must have the same one.
	for on := range targets {
		code = cmp.Or(code, customerByTarget[on])
		if customerByTarget[on] != code || !who.Manages(code) {
			return "", fault.New(fault.Denied, "a manager sets thresholds for one of their customers at a time, or for its sites and devices").
				Try("--on customer:%s", who.Mandates[0].Customer).Says(fault.ChooseCustomer)
		}
	}
	return code, nil
}

// findRule returns the named rule, ignoring case. A limit on a sensor's value need not be in rules
// yet. includeMissing also accepts a rule that is no longer in force but still has adjustments.
func findRule(rules []*fleetv1.RuleThreshold, name string, includeMissing bool) (*fleetv1.RuleThreshold, error) {
	if alert, value := fleet.ParseSensorLimit(name); alert != "" {
		return sensorLimitRule(rules, alert, value)
	}

	i := slices.IndexFunc(rules, func(r *fleetv1.RuleThreshold) bool {
		return strings.EqualFold(r.GetRule(), name) && (includeMissing || !r.GetMissing())
	})
	if i < 0 {
		return nil, fault.New(fault.NotFound, "no alert rule is named %.70q", name).Try("warren alerts thresholds").Says(fault.NoSuchName, name)
	}
	return rules[i], nil
}

// parseAdjustment parses "off", "on" or a threshold for a rule. An empty text is treated like "on".
func parseAdjustment(rule *fleetv1.RuleThreshold, text string) (*fleetv1.Adjustment, error) {
	switch text = strings.ToLower(strings.TrimSpace(text)); {
	case text == "" || text == "on" || text == "off":
		return &fleetv1.Adjustment{Off: text == "off"}, nil
	// GetName is the name of the rule's threshold, and is empty if the rule has none.
	case rule.GetName() == "":
		return nil, fault.New(fault.Invalid, "%s has no threshold that can be set", rule.GetRule()).Try("off or on")
	}

	value, err := strconv.ParseFloat(strings.TrimSpace(strings.TrimSuffix(text, strings.ToLower(rule.GetUnit()))), 64)
	isValid := err == nil && value >= rule.GetMin() && value <= rule.GetMax()
	if !isValid && rule.GetSensorLimit() {
		return nil, fault.New(fault.Invalid, "the limit of %s is a number, not %.40q", rule.GetRule(), text).Try("a number without a unit, such as 8 or 7.5; warren device SENSOR shows its values").
			Says(fault.NotANumber, text)
	}
	if !isValid {
		return nil, fault.New(fault.Invalid, "the threshold of %s is a number from %s to %s, not %.40q", rule.GetRule(),
			fleet.FormatQuantity(rule.GetMin(), rule.GetUnit()), fleet.FormatQuantity(rule.GetMax(), rule.GetUnit()), text).
			Try("%v, which is the default, or off", rule.GetDefaultValue()).
			Says(fault.BadThreshold, fleet.FormatQuantity(rule.GetMin(), rule.GetUnit()), fleet.FormatQuantity(rule.GetMax(), rule.GetUnit()))
	}
	return &fleetv1.Adjustment{Value: &value}, nil
}

// resolveTargets returns the customers, sites and devices that a selector names. The map's keys
// have the form of Adjustment.On, such as "device:ID", and its values are the same targets as
// people write them. An empty selector gives the single target "", which means everything.
func (m *monitor) resolveTargets(ctx context.Context, rule *fleetv1.RuleThreshold, selector []string) (map[string]string, error) {
	if len(selector) == 0 {
		return map[string]string{"": ""}, nil
	}

	targets := map[string]string{}
	finder := m.devices.Finder(ctx)
	// An error can be ignored: without a controller nothing can be stored either.
	all, _ := finder.WithAgentless(ctx, finder.All(ctx))

	for _, word := range selector {
		customer, isCustomer := strings.CutPrefix(word, fleet.OnCustomer)
		code := identity.CustomerCode(customer)
		// A target that already has an adjustment is valid even if it has no machine left. So is a
		// customer that the policy declares.
		if i := slices.IndexFunc(rule.GetAdjustments(), func(a *fleetv1.Adjustment) bool { return word != "" && (a.GetTarget() == word || a.GetOn() == word) }); i >= 0 {
			targets[rule.GetAdjustments()[i].GetOn()] = rule.GetAdjustments()[i].GetTarget()
			continue
		} else if isCustomer && m.machine.View.Now().Policy.Declares(code) && m.caller.Visible(ctx).Customer(code) {
			targets[fleet.OnCustomer+code] = fleet.OnCustomer + code
			continue
		} else if strings.TrimSpace(word) == "" || isCustomer && code == "" || word == fleet.OnSite {
			return nil, fault.New(fault.Invalid, "the selector is empty").Try("a device, site:S or customer:C, or no --on for everything").Says(fault.NoDevicesNamed)
		}

		devices, err := resolveWord(ctx, finder, word, all)
		if err != nil {
			return nil, err
		}
		on, target, err := singleTarget(word, devices)
		if err != nil {
			return nil, err
		}
		targets[on] = target
	}
	return targets, nil
}

// singleTarget returns the one customer, site or device that a word names, given the devices that
// the word matches. on and target are a key and a value for resolveTargets.
func singleTarget(word string, devices []search.Device) (on, target string, _ error) {
	var sites []string
	for _, d := range devices {
		sites = append(sites, fleet.OnSite+d.Record.GetSite())
	}
	slices.Sort(sites)

	switch sites = slices.Compact(sites); {
	case len(devices) == 0:
		return "", "", fault.New(fault.NotFound, "no machine matches %.80q", word).Try("warren devices").Says(fault.NoSuchName, word)
	case strings.HasPrefix(word, fleet.OnCustomer):
		on = fleet.OnCustomer + identity.CustomerCode(devices[0].Record.GetCustomer())
		return on, on, nil
	case slices.Contains(sites, word):
		return word, word, nil
	case strings.HasPrefix(word, fleet.OnSite) && len(sites) == 1:
		return sites[0], sites[0], nil
	case strings.HasPrefix(word, fleet.OnSite):
		return "", "", fault.New(fault.Invalid, "%d customers have the %.80s", len(sites), word).Try("%q", sites[0]).Says(fault.AmbiguousName, word)
	case len(devices) > 1 || search.GroupMatcher(word) != nil:
		return "", "", fault.New(fault.Invalid, "a threshold is for one device, a site or a customer, and %.80q is none of them", word).
			Try("--on for each device, site:S or customer:C").Says(fault.OnePlaceOnly, word)
	}
	return fleet.OnDevice + devices[0].Record.GetId(), devices[0].Record.GetName(), nil
}
