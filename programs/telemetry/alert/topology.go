package alert

import (
	"cmp"
	"maps"
	"slices"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
	"warren/programs/telemetry/alert/rule"
)

// The causes of an outage. An outage of machines that merely went down together has no cause.
const (
	switchCause   = "switch"
	siteCause     = "site"
	unpolledCause = "unpolled"
	sourceCause   = "source"
)

// reconnectTime is how long a member gets to be seen again once its switch is back.
const reconnectTime = 30 * time.Second

// groupingKey returns the key of the rule under which a rule's alerts are grouped. It puts members
// and polled devices that are down into the same groups.
func groupingKey(ruleKey string) string {
	if ruleKey == rule.DeviceDown {
		return rule.MachineDown
	}
	return ruleKey
}

func bySince(a, b *instance) int {
	return cmp.Or(a.Since.Compare(b.Since), cmp.Compare(a.Node, b.Node))
}

// commonCauseWindow returns how far apart in time two machines may be seen to go down when the
// cause is the same.
func commonCauseWindow(a, b *fleetv1.Machine) time.Duration {
	return max(maxOutageGap, 2*pollInterval(a), 2*pollInterval(b))
}

// groupByCause makes one alert of each dead switch and the machines that are down behind it, and
// one alert of each site where everything is down. In both cases, a device without an agent must be
// among those that are down.
func (s *state) groupByCause(m *meshView, now time.Time) {
	if m.Agentless == nil {
		return
	}

	// downByRule is keyed by groupingKey and then by machine ID.
	downByRule := map[string]map[string]*instance{}
	for in := range s.allInstances {
		if s.isGroupable(m, in, now) {
			key := groupingKey(in.Rule)
			if downByRule[key] == nil {
				downByRule[key] = map[string]*instance{}
			}
			downByRule[key][in.Node] = in
		}
	}

	for _, down := range downByRule {
		// Sort the instances, so that every controller forms the same groups.
		sorted := slices.SortedFunc(maps.Values(down), bySince)
		seen := map[string]bool{}
		seenSites := map[place]bool{}
		for _, in := range sorted {
			if isSwitch(m.Machine(in.Node)) && !seen[in.Node] {
				s.groupBehindSwitch(m, m.linkedFailures(in, down, seen), now)
			}
		}

		for _, in := range sorted {
			device := m.Machine(in.Node)
			if p := (place{Customer: device.GetCustomer(), Site: device.GetSite()}); isPolled(device) && p.Site != "" && !seenSites[p] {
				seenSites[p] = true
				s.groupDeadSite(m, p, sorted, now)
			}
		}
	}
}

// linkedFailures returns first and the instances in down that are linked to it, directly or through
// each other, and went down at about the same time. It adds their machines' IDs to seen.
func (m *meshView) linkedFailures(first *instance, down map[string]*instance, seen map[string]bool) []*instance {
	linked := []*instance{first}
	seen[first.Node] = true
	for i := 0; i < len(linked); i++ {
		in := linked[i]
		for _, id := range m.devices.links[in.Node] {
			if other := down[id]; other != nil && !seen[id] && other.Since.Sub(in.Since).Abs() <= commonCauseWindow(m.Machine(in.Node), m.Machine(id)) {
				linked = append(linked, other)
				seen[id] = true
			}
		}
	}
	return linked
}

// findHeadSwitch returns the instance of the switch that the others are most likely behind: the
// switch nearest to the working network, or else the one with the most links.
func (m *meshView) findHeadSwitch(instances []*instance) *instance {
	// nearness is 2 next to a switch or poller that is online, 1 next to any other online device,
	// and otherwise 0.
	nearness := func(in *instance) (n int) {
		device := m.Machine(in.Node)
		for _, id := range m.devices.links[in.Node] {
			switch other := m.Machine(id); {
			case !isOnline(other):
			case isSwitch(other), slices.Contains(device.GetPolled().GetPollers(), id):
				return 2
			default:
				n = 1
			}
		}
		return n
	}

	return slices.MaxFunc(instances, func(a, b *instance) int {
		return cmp.Or(
			cmp.Compare(switchRank(m.Machine(a.Node)), switchRank(m.Machine(b.Node))),
			cmp.Compare(nearness(a), nearness(b)),
			cmp.Compare(len(m.devices.links[a.Node]), len(m.devices.links[b.Node])),
			cmp.Compare(b.Node, a.Node))
	})
}

// groupBehindSwitch puts the instances of linked machines that are down into one outage.
func (s *state) groupBehindSwitch(m *meshView, instances []*instance, now time.Time) {
	if len(instances) < 2 {
		return
	}

	head := m.findHeadSwitch(instances)
	o := s.oldestOutageOf(instances, func(o *outage) bool { return o.Cause != "" })
	if o == nil {
		if !slices.ContainsFunc(instances, (*instance).isFiring) {
			return
		}
		o = s.beginOutage(alertID(groupingKey(head.Rule), switchCause, head.Node), place{}, head, instances, now)
		o.Cause = switchCause
	}

	// If an outage's switch is back, no other switch takes its place. The outage ends, and the
	// machines that are still down alert again.
	if o.Head == "" || slices.ContainsFunc(instances, func(in *instance) bool { return in.Node == o.Head }) {
		o.Head = head.Node
	}
	s.moveIntoOutage(m, o, instances)
}

// groupDeadSite puts those instances in down that are at the site p into one outage, if everything
// there is down.
func (s *state) groupDeadSite(m *meshView, p place, down []*instance, now time.Time) {
	if _, allDown := m.siteState(p); !allDown {
		return
	}
	atSite := slices.DeleteFunc(slices.Clone(down), func(in *instance) bool { return !p.containsMachine(m.Machine(in.Node)) })
	if len(atSite) < 2 {
		return
	}

	// Reuse the site's outage if there is one, or else any outage of these machines that is not
	// about a public address.
	o := cmp.Or(
		s.oldestOutageOf(atSite, func(o *outage) bool { return o.Cause == siteCause }),
		s.oldestOutageOf(atSite, func(o *outage) bool { return o.Place.Address == "" }))
	if o == nil {
		if !slices.ContainsFunc(atSite, (*instance).isFiring) {
			return
		}
		last := atSite[len(atSite)-1]
		o = s.beginOutage(alertID(groupingKey(last.Rule), "outage", "", p.Customer, p.Site), p, last, atSite, now)
	}

	if o.Cause != siteCause {
		o.Cause = siteCause
		o.Place = p
		s.changed = true
	}
	s.moveIntoOutage(m, o, atSite)
}

// containsMachine reports whether m is at the site p. The customers need not agree if either of the
// two has no customer.
func (p place) containsMachine(m *fleetv1.Machine) bool {
	customersAgree := m.GetCustomer() == p.Customer || m.GetCustomer() == "" || p.Customer == ""
	return m.GetSite() == p.Site && customersAgree
}

// siteState reports whether any machine at the site p is online, and whether all of them are
// offline or without a poller. It ignores machines that may be switched off.
func (m *meshView) siteState(p place) (anyOnline, allDown bool) {
	allDown = true
	for _, list := range [][]*fleetv1.Machine{m.devices.bySite[p.Site], m.GetMachines()} {
		for _, machine := range list {
			switch {
			case !p.containsMachine(machine) || fleet.MayBeOff(machine):
			case isOnline(machine):
				return true, false
			case !isOffline(machine) && !machine.GetPolled().GetUnpolled():
				allDown = false
			}
		}
	}
	return false, allDown
}

// oldestOutageOf returns the oldest outage that one of the instances belongs to and for which fits
// returns true, or nil.
func (s *state) oldestOutageOf(instances []*instance, fits func(*outage) bool) (oldest *outage) {
	for _, in := range instances {
		if o := s.Outages[in.Outage]; o != nil && fits(o) && (oldest == nil || cmp.Or(o.Since.Compare(oldest.Since), cmp.Compare(o.ID, oldest.ID)) < 0) {
			oldest = o
		}
	}
	return oldest
}

// beginOutage starts a firing outage that has no members yet, unless one with this id exists. It
// returns the outage.
func (s *state) beginOutage(id string, p place, first *instance, instances []*instance, now time.Time) *outage {
	if o := s.Outages[id]; o != nil {
		return o
	}
	o := newOutage(id, p, first, instances)
	o.period = s.beginPeriod(id, first.Since)
	o.Fired, s.Outages[id] = now, o
	return o
}

// newOutage returns an outage with the rule, name and severity of first. Of the other labels, it
// keeps those that all the instances share and that do not describe a machine.
func newOutage(id string, p place, first *instance, instances []*instance) *outage {
	o := &outage{
		ID: id, Rule: groupingKey(first.Rule), Place: p, DefaultRule: first.DefaultRule,
		Labels: maps.Clone(first.Labels), Members: map[string]*fleetv1.AlertMachine{},
	}
	maps.DeleteFunc(o.Labels, func(name, value string) bool {
		return isMachineLabel(name) || name != "severity" && name != "alertname" &&
			slices.ContainsFunc(instances, func(in *instance) bool { return in.Labels[name] != value })
	})
	return o
}

// moveIntoOutage makes the instances members of o. Another outage that thereby loses all its
// members disappears without being listed as resolved.
func (s *state) moveIntoOutage(m *meshView, o *outage, instances []*instance) {
	for _, in := range instances {
		if in.Outage == o.ID {
			continue
		}

		if old := s.Outages[in.Outage]; old != nil {
			if old.Head == in.Node {
				o.Head = cmp.Or(o.Head, old.Head)
			}
			delete(old.Members, in.Node)
			if len(old.Members) == 0 {
				delete(s.Outages, old.ID)
				// The end of an earlier occurrence would be mistaken for the end of this one.
				delete(s.Resolved, old.ID)
			}
		}

		in.Outage = o.ID
		s.changed = true
		o.Members[in.Node] = newOutageMember(m.Machine(in.Node), in.Since.UnixMilli())
	}
}

// isOver reports whether an outage is over, although some of its machines may still be down.
func (o *outage) isOver(m *meshView, now time.Time) bool {
	switch o.Cause {
	case switchCause:
		return !slices.Contains(o.downIDs, o.Head)
	case siteCause:
		anyOnline, _ := m.siteState(o.Place)
		return anyOnline || len(o.downIDs) == 0
	case unpolledCause:
		return len(o.downIDs) == 0
	case sourceCause:
		if len(o.downIDs) > maxUngrouped || len(o.downIDs) > 0 && now.Sub(o.Fired) < sourceGroupWindow {
			return false
		}
	}
	// Otherwise, an outage is over once at least half of its machines are back.
	return 2*len(o.downIDs) <= len(o.Members)
}

// gracePeriod returns how long an outage that is over waits for the machines that are still down.
func (o *outage) gracePeriod(m *meshView) (longest time.Duration) {
	for _, node := range o.downIDs {
		switch machine := m.Machine(node); {
		case isPolled(machine):
			longest = max(longest, 2*pollInterval(machine))
		case o.Cause == switchCause:
			longest = max(longest, reconnectTime)
		default:
			longest = max(longest, recoveryTime)
		}
	}
	return longest
}
