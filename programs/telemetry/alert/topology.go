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

// What an outage can be put down to. Machines that merely went down together have no cause.
const (
	switchCause   = "switch"
	siteCause     = "site"
	unpolledCause = "unpolled"
	sourceCause   = "source"
)

// reconnectTime is how long a member gets to be seen again once its switch is back.
const reconnectTime = 30 * time.Second

// family is the key of the rule under which a rule's alerts are grouped.
func family(key string) string {
	if key == rule.DeviceDown {
		return rule.MachineDown
	}
	return key
}

func bySince(a, b *instance) int {
	return cmp.Or(a.Since.Compare(b.Since), cmp.Compare(a.Node, b.Node))
}

// window is how far apart two machines may be seen to go down by one cause.
func window(a, b *fleetv1.Machine) time.Duration { return max(together, 2*interval(a), 2*interval(b)) }

// groupByCause makes one alert of each dead switch with what is down behind it, and of each site
// where everything is down. Both need a device without an agent among those that are down.
func (s *state) groupByCause(m *mesh, now time.Time) {
	if m.Agentless == nil {
		return
	}
	families := map[string]map[string]*instance{}
	for in := range s.instances {
		if s.groupable(m, in, now) {
			key := family(in.Rule)
			if families[key] == nil {
				families[key] = map[string]*instance{}
			}
			families[key][in.Node] = in
		}
	}
	for _, down := range families {
		// The order is the same on every controller.
		all := slices.SortedFunc(maps.Values(down), bySince)
		seen := map[string]bool{}
		sites := map[place]bool{}
		for _, in := range all {
			if isSwitch(m.Machine(in.Node)) && !seen[in.Node] {
				s.groupSwitch(m, m.connected(in, down, seen), now)
			}
		}
		for _, in := range all {
			device := m.Machine(in.Node)
			if p := (place{Customer: device.GetCustomer(), Site: device.GetSite()}); polled(device) && p.Site != "" && !sites[p] {
				sites[p] = true
				s.groupSite(m, p, all, now)
			}
		}
	}
}

// connected returns those that went down along with first and are linked to it through each other.
func (m *mesh) connected(first *instance, down map[string]*instance, seen map[string]bool) []*instance {
	set := []*instance{first}
	seen[first.Node] = true
	for i := 0; i < len(set); i++ {
		in := set[i]
		for _, id := range m.devices.links[in.Node] {
			if other := down[id]; other != nil && !seen[id] && other.Since.Sub(in.Since).Abs() <= window(m.Machine(in.Node), m.Machine(id)) {
				set = append(set, other)
				seen[id] = true
			}
		}
	}
	return set
}

// head is the switch of a set that is nearest to what still works, or else has the most links.
func (m *mesh) head(set []*instance) *instance {
	nearness := func(in *instance) (n int) {
		device := m.Machine(in.Node)
		for _, id := range m.devices.links[in.Node] {
			switch other := m.Machine(id); {
			case !online(other):
			case isSwitch(other), slices.Contains(device.GetPolled().GetPollers(), id):
				return 2
			default:
				n = 1
			}
		}
		return n
	}
	return slices.MaxFunc(set, func(a, b *instance) int {
		return cmp.Or(
			cmp.Compare(switchRank(m.Machine(a.Node)), switchRank(m.Machine(b.Node))),
			cmp.Compare(nearness(a), nearness(b)),
			cmp.Compare(len(m.devices.links[a.Node]), len(m.devices.links[b.Node])),
			cmp.Compare(b.Node, a.Node))
	})
}

func (s *state) groupSwitch(m *mesh, set []*instance, now time.Time) {
	if len(set) < 2 {
		return
	}
	head := m.head(set)
	o := s.outageAmong(set, func(o *outage) bool { return o.Cause != "" })
	if o == nil {
		if !slices.ContainsFunc(set, (*instance).firing) {
			return
		}
		o = s.beginOutage(alertID(family(head.Rule), switchCause, head.Node), place{}, head, set, now)
		o.Cause = switchCause
	}
	// An outage whose switch is back gets no other: it ends, and what is still down alerts again.
	if o.Head == "" || slices.ContainsFunc(set, func(in *instance) bool { return in.Node == o.Head }) {
		o.Head = head.Node
	}
	s.gather(m, o, set)
}

func (s *state) groupSite(m *mesh, p place, down []*instance, now time.Time) {
	if _, dark := m.siteState(p); !dark {
		return
	}
	set := slices.DeleteFunc(slices.Clone(down), func(in *instance) bool { return !p.holds(m.Machine(in.Node)) })
	if len(set) < 2 {
		return
	}
	o := cmp.Or(
		s.outageAmong(set, func(o *outage) bool { return o.Cause == siteCause }),
		s.outageAmong(set, func(o *outage) bool { return o.Place.Address == "" }))
	if o == nil {
		if !slices.ContainsFunc(set, (*instance).firing) {
			return
		}
		last := set[len(set)-1]
		o = s.beginOutage(alertID(family(last.Rule), "outage", "", p.Customer, p.Site), p, last, set, now)
	}
	if o.Cause != siteCause {
		o.Cause = siteCause
		o.Place = p
		s.changed = true
	}
	s.gather(m, o, set)
}

// holds reports whether a machine is at a site. One without a customer is at everybody's.
func (p place) holds(m *fleetv1.Machine) bool {
	customersAgree := m.GetCustomer() == p.Customer || m.GetCustomer() == "" || p.Customer == ""
	return m.GetSite() == p.Site && customersAgree
}

// siteState reports whether something at a site is online, and whether nothing there can be.
func (m *mesh) siteState(p place) (lit, dark bool) {
	dark = true
	for _, list := range [][]*fleetv1.Machine{m.devices.bySite[p.Site], m.GetMachines()} {
		for _, machine := range list {
			switch {
			case !p.holds(machine) || fleet.MayBeOff(machine):
			case online(machine):
				return true, false
			case !offline(machine) && !machine.GetPolled().GetUnpolled():
				dark = false
			}
		}
	}
	return false, dark
}

// outageAmong is the oldest fitting outage that one of a set belongs to, or nil.
func (s *state) outageAmong(set []*instance, fits func(*outage) bool) (oldest *outage) {
	for _, in := range set {
		if o := s.Outages[in.Outage]; o != nil && fits(o) && (oldest == nil || cmp.Or(o.Since.Compare(oldest.Since), cmp.Compare(o.ID, oldest.ID)) < 0) {
			oldest = o
		}
	}
	return oldest
}

// beginOutage starts one that is named after first, and has no members yet.
func (s *state) beginOutage(id string, p place, first *instance, set []*instance, now time.Time) *outage {
	if o := s.Outages[id]; o != nil {
		return o
	}
	o := newOutage(id, p, first, set)
	o.period = s.begin(id, first.Since)
	o.Fired, s.Outages[id] = now, o
	return o
}

func newOutage(id string, p place, first *instance, set []*instance) *outage {
	o := &outage{
		ID: id, Rule: family(first.Rule), Place: p, DefaultRule: first.DefaultRule,
		Labels: maps.Clone(first.Labels), Members: map[string]*fleetv1.AlertMachine{},
	}
	maps.DeleteFunc(o.Labels, func(name, value string) bool {
		return ofMachine(name) || name != "severity" && name != "alertname" &&
			slices.ContainsFunc(set, func(in *instance) bool { return in.Labels[name] != value })
	})
	return o
}

// gather moves a set into an outage. Another that loses all its members vanishes unresolved.
func (s *state) gather(m *mesh, o *outage, set []*instance) {
	for _, in := range set {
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
				delete(s.Resolved, old.ID) // the end of an earlier occurrence would pass for this one's
			}
		}
		in.Outage = o.ID
		s.changed = true
		o.Members[in.Node] = member(m.Machine(in.Node), in.Since.UnixMilli())
	}
}

// recovers reports whether an outage is over, although some of its machines may still be down.
func (o *outage) recovers(m *mesh, now time.Time) bool {
	switch o.Cause {
	case switchCause:
		return !slices.Contains(o.down, o.Head)
	case siteCause:
		lit, _ := m.siteState(o.Place)
		return lit || len(o.down) == 0
	case unpolledCause:
		return len(o.down) == 0
	case sourceCause:
		if len(o.down) > crowdSize || len(o.down) > 0 && now.Sub(o.Fired) < crowdTime {
			return false
		}
	}
	return 2*len(o.down) <= len(o.Members)
}

// patience is how long the machines that are still down get to return from an outage that is over.
func (o *outage) patience(m *mesh) (longest time.Duration) {
	for _, node := range o.down {
		switch machine := m.Machine(node); {
		case polled(machine):
			longest = max(longest, 2*interval(machine))
		case o.Cause == switchCause:
			longest = max(longest, reconnectTime)
		default:
			longest = max(longest, recoveryTime)
		}
	}
	return longest
}
