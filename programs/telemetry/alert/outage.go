package alert

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
)

const (
	// together is the longest gap between machines that start an outage.
	together = 2 * time.Minute
	// recoveryTime is how long an outage goes on once half of its machines are back.
	// If it waited for the last, one broken machine would hide all later failures.
	recoveryTime   = 5 * time.Minute
	namedInSummary = 5
)

// outage is one alert for the machines of a place that went down together.
type outage struct {
	period
	ID, Rule    string
	Place       place
	Labels      map[string]string // those that its first machines shared
	DefaultRule bool
	Members     map[string]*fleetv1.AlertMachine // all that ever joined, by NodeID
	Recovering  time.Time                        `json:",omitzero"`
	// Cause is one of those in topology.go, and Head the ID of the switch that the rest is behind.
	Cause, Head string `json:",omitzero"`
	SourceName  string `json:",omitzero"`
	// SwitchedOff is set where its rule was switched off for a machine that was still down.
	SwitchedOff bool `json:",omitzero"`

	down []string // NodeIDs
}

// place is a customer's site, a public address, what some pollers poll, or a source's ID.
type place struct {
	Address, Customer, Site string
	Pollers, Source         string `json:",omitzero"`
}

func placesOf(m *fleetv1.Machine) []place {
	var out []place
	if m.GetSite() != "" {
		out = append(out, place{Customer: m.GetCustomer(), Site: m.GetSite()})
	}
	address, _ := netip.ParseAddr(m.GetAddress()) // invalid where unknown
	switch address = address.Unmap(); {
	case !address.IsGlobalUnicast() || address.IsPrivate():
	case address.Is4():
		out = append(out, place{Address: address.String()})
	default: // without NAT, what machines share is the network's prefix
		out = append(out, place{Address: netip.PrefixFrom(address, 64).Masked().String()})
	}
	return out
}

// groupOutages starts, extends and ends outages.
func (s *state) groupOutages(m *mesh, now time.Time) {
	s.groupByCause(m, now)
	for key := range s.Active {
		s.groupRule(m, key, now)
		s.groupUnpolled(m, key, now)
		s.groupCrowds(m, key, now)
	}
	if s.endOutages(m, now) {
		s.groupByCause(m, now) // another switch may be dead behind one that is back
		s.endOutages(m, now)
	}
}

// endOutages notes who is down in each outage, and reports whether one has ended.
func (s *state) endOutages(m *mesh, now time.Time) (ended bool) {
	members := map[string][]*instance{}
	for in := range s.instances {
		if in.Outage != "" {
			members[in.Outage] = append(members[in.Outage], in)
		}
	}
	for id, o := range s.Outages {
		o.down = nil
		for _, in := range members[id] {
			o.down = append(o.down, in.Node)
		}
		if m.GetOverloaded() && o.Cause != sourceCause || !o.recovers(m, now) {
			o.Recovering = time.Time{}
			continue
		}
		if o.Recovering.IsZero() {
			o.Recovering = now
		}
		if now.Sub(o.Recovering) < o.patience(m) {
			continue
		}
		for _, in := range members[id] {
			in.Outage = ""
			in.Straggler = true
		}
		a := o.alert(m, slices.Collect(maps.Keys(o.Members)), now)
		if o.SwitchedOff {
			a.ResolvedReason = fleet.SwitchedOff
		}
		s.resolve(a, now)
		delete(s.Outages, id)
		ended = true
	}
	return ended
}

// groupable reports whether an instance says that its machine is down, and nobody has silenced it.
// Brokers, accounts and their devices say nothing about a site.
func (s *state) groupable(m *mesh, in *instance, now time.Time) bool {
	isNotDown := !in.Down || in.excused || in.resting()
	if isNotDown || m.Agentless.Source(in.Node) != nil {
		return false
	}
	machine := m.Machine(in.Node)
	isCertain := in.firing() || !s.unsure(now)
	return isCertain && offline(machine) && m.longestSilence(in.ID, machine, now).end == 0
}

// groupRule groups members by their place. Devices without an agent that fail at the same time
// are too often unrelated for that.
func (s *state) groupRule(m *mesh, key string, now time.Time) {
	loose := map[place][]*instance{}
	for _, in := range s.Active[key] {
		isLoose := in.Outage == "" && !in.Straggler
		if isLoose && s.groupable(m, in, now) && !polled(m.Machine(in.Node)) {
			for _, p := range placesOf(m.Machine(in.Node)) {
				loose[p] = append(loose[p], in)
			}
		}
	}
	if len(loose) == 0 {
		return
	}
	// An outage reaches as far as its own place and those of its machines.
	open := map[place]*outage{}
	extend := func(o *outage, node string) {
		for _, p := range placesOf(m.Machine(node)) {
			open[p] = cmp.Or(open[p], o)
		}
	}
	for _, id := range slices.Sorted(maps.Keys(s.Outages)) {
		if o := s.Outages[id]; o.Rule == key && o.Cause != switchCause && o.Cause != sourceCause {
			open[o.Place] = o
			for node := range o.Members {
				extend(o, node)
			}
		}
	}
	join := func(in *instance) {
		machine := m.Machine(in.Node)
		for _, p := range placesOf(machine) {
			if o := open[p]; o != nil && in.Outage == "" && o.Since.Sub(in.Since) <= together {
				in.Outage = o.ID
				s.changed = true
				o.Members[in.Node] = member(machine, in.Since.UnixMilli())
				extend(o, in.Node)
			}
		}
	}
	// Sites come before addresses, and the order is the same on every controller.
	for _, p := range slices.SortedFunc(maps.Keys(loose), func(a, b place) int {
		return cmp.Or(cmp.Compare(a.Address, b.Address), cmp.Compare(a.Customer, b.Customer), cmp.Compare(a.Site, b.Site))
	}) {
		for _, in := range loose[p] {
			join(in)
		}
		if open[p] == nil {
			open[p] = s.startOutage(p, loose[p], now)
		}
		for _, in := range loose[p] {
			join(in)
		}
	}
}

// startOutage starts one if two of a place's machines went down together and one
// of them fires. It has no members yet.
func (s *state) startOutage(p place, candidates []*instance, now time.Time) *outage {
	candidates = slices.DeleteFunc(slices.Clone(candidates), func(in *instance) bool { return in.Outage != "" })
	slices.SortFunc(candidates, func(a, b *instance) int { return a.Since.Compare(b.Since) })
	for i := 1; i < len(candidates); i++ {
		first := candidates[i-1]
		second := candidates[i]
		if second.Since.Sub(first.Since) > together || !first.firing() && !second.firing() {
			continue
		}
		id := alertID(first.Rule, "outage", p.Address, p.Customer, p.Site)
		if s.Resolved[id].GetResolvedAt() > first.Since.Add(together).UnixMilli() {
			continue // they were down before the last outage ended, and could not join
		}
		return s.beginOutage(id, p, first, []*instance{second}, now)
	}
	return nil
}

func member(m *fleetv1.Machine, since int64) *fleetv1.AlertMachine {
	return &fleetv1.AlertMachine{Node: m.GetId(), Device: m.GetName(), Site: m.GetSite(), Customer: m.GetCustomer(), Since: since}
}

// alert shows the outage with some of its members.
func (o *outage) alert(m *mesh, nodes []string, now time.Time) *fleetv1.Alert {
	a := o.period.alert(o.ID, maps.Clone(o.Labels))
	a.Thing = o.Place.Address
	a.DefaultRule = o.DefaultRule
	a.Cause = o.Cause
	if o.Cause == sourceCause {
		source := m.Machine(fleet.DeviceID(o.Place.Source, ""))
		o.SourceName = cmp.Or(source.GetName(), o.SourceName)
		a.Thing = o.SourceName
		a.Stale = !online(source)
		if source == nil && o.DefaultRule {
			a.ResolvedReason = noLongerPresent
		}
	} else if !o.Recovering.IsZero() && len(nodes) < len(o.Members) {
		a.Cause = "" // what is left is no longer explained by it
	}
	var machines []*fleetv1.Machine
	for _, node := range nodes {
		if machine := m.Machine(node); machine != nil {
			machines = append(machines, machine)
			o.Members[node] = member(machine, o.Members[node].GetSince())
			o.Members[node].Head = node == o.Head
		}
		a.Machines = append(a.Machines, o.Members[node])
	}
	slices.SortFunc(a.Machines, func(a, b *fleetv1.AlertMachine) int { return cmp.Compare(a.GetDevice(), b.GetDevice()) })
	// A device may have several things in a crowd.
	a.Machines = slices.CompactFunc(a.Machines, func(a, b *fleetv1.AlertMachine) bool { return a.GetNode() == b.GetNode() })
	describeOutage(a)
	m.weigh(a)
	m.markSilenced(a, o.period, now, machines...)
	return a
}

// describeOutage fills in all that follows from a grouped alert's machines.
func describeOutage(a *fleetv1.Alert) {
	var names []string
	a.Device = ""
	sites := map[string]bool{}
	customers := map[string]bool{}
	for _, m := range a.GetMachines() {
		if m.GetHead() {
			a.Device = m.GetDevice()
		} else {
			names = append(names, m.GetDevice())
		}
		sites[m.GetSite()], customers[m.GetCustomer()] = true, true
	}
	shared := func(label string, values map[string]bool) string {
		delete(values, "")
		delete(a.Labels, label)
		for value := range values {
			if len(values) == 1 {
				a.Labels[label] = value
			}
		}
		return a.Labels[label]
	}
	a.Site, a.Customer = shared("site", sites), shared("customer", customers)
	where := ""
	if a.Site != "" {
		where = " at " + a.Site
	} else if a.Thing != "" {
		where = " behind " + a.Thing
	}
	list := strings.Join(names[:min(len(names), namedInSummary)], ", ")
	if len(names) > namedInSummary {
		list += fmt.Sprintf(" and %d more", len(names)-namedInSummary)
	}
	if a.Cause == switchCause && a.Device == "" {
		a.Cause = "" // the reader may not know of the switch
	}
	a.Action = "Check power and the internet connection there."
	switch {
	case a.Cause == sourceCause:
		a.Summary, a.Action = crowdWords(a, len(names), list)
	case a.Cause == unpolledCause:
		a.Summary = fmt.Sprintf("%d devices%s have no working poller, so their state is unknown: %s", len(names), where, list)
		if len(names) == 1 {
			a.Summary = list + where + " has no working poller, so its state is unknown"
		}
		a.Action = "See why: warren sources"
	case a.Device != "" && len(names) == 0:
		a.Summary = "Switch " + a.Device + where + " is down"
		a.Action = "Check the power and the uplink of the switch."
	case a.Device != "" && a.Cause == siteCause:
		a.Summary = fmt.Sprintf("Site %s is unreachable: switch %s and %d more are down: %s", a.Site, a.Device, len(names), list)
		a.Action = "Check that switch, and power and the internet connection there."
	case a.Device != "":
		a.Summary = fmt.Sprintf("Switch %s%s is down, and %d more behind it: %s", a.Device, where, len(names), list)
		a.Action = "Check the power and the uplink of the switch."
	case len(names) == 1:
		a.Summary = list + where + " is down"
	case a.Cause == siteCause:
		a.Summary = fmt.Sprintf("Site %s is unreachable: %d devices are down: %s", a.Site, len(names), list)
	default:
		a.Summary = fmt.Sprintf("%d machines%s are down: %s", len(names), where, list)
	}
	a.Summary += unpolledSentence(a.GetUnpolled())
	a.Annotations = map[string]string{"summary": a.Summary, "action": a.Action}
}
