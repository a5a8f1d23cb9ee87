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
	// maxOutageGap is the longest time between the losses of two machines that still starts an
	// outage.
	maxOutageGap = 2 * time.Minute
	// recoveryTime is how long an outage continues once half of its machines are back. If the
	// outage waited for the last machine, one broken machine would hide all later failures.
	recoveryTime      = 5 * time.Minute
	maxNamesInSummary = 5
)

// outage is one alert that stands for several instances, typically for the machines of one place
// that went down together. Its exported fields are saved in the state file.
type outage struct {
	period
	ID, Rule    string
	Place       place
	Labels      map[string]string // the labels that its first machines shared
	DefaultRule bool
	Members     map[string]*fleetv1.AlertMachine // all machines that ever joined, by NodeID
	// Recovering is the time since which the outage counts as over, or zero.
	Recovering time.Time `json:",omitzero"`
	// Cause is empty, or one of switchCause, siteCause, unpolledCause and sourceCause. Head is the
	// ID of the switch that the other machines are behind.
	Cause, Head string `json:",omitzero"`
	SourceName  string `json:",omitzero"`
	// SwitchedOff is set if the rule was switched off for a machine that was still down.
	SwitchedOff bool `json:",omitzero"`

	downIDs []string // the members that are still down
}

// place is what the machines of an outage have in common: a customer's site, a public address, a
// set of pollers, or a source.
type place struct {
	Address, Customer, Site string
	Pollers, Source         string `json:",omitzero"`
}

// placesOf returns the places of a machine: its site and its public address, as far as it has them.
func placesOf(m *fleetv1.Machine) []place {
	var out []place
	if m.GetSite() != "" {
		out = append(out, place{Customer: m.GetCustomer(), Site: m.GetSite()})
	}

	address, _ := netip.ParseAddr(m.GetAddress()) // invalid where unknown
	switch address = address.Unmap(); {
	// An unknown, local or private address does not identify a place.
	case !address.IsGlobalUnicast() || address.IsPrivate():
	case address.Is4():
		out = append(out, place{Address: address.String()})
	default: // without NAT, machines share only the network's prefix
		out = append(out, place{Address: netip.PrefixFrom(address, 64).Masked().String()})
	}
	return out
}

// groupOutages starts, extends and ends outages.
func (s *state) groupOutages(m *meshView, now time.Time) {
	s.groupByCause(m, now)
	for key := range s.Active {
		s.groupByPlace(m, key, now)
		s.groupUnpolled(m, key, now)
		s.groupBySource(m, key, now)
	}
	if s.endOutages(m, now) {
		s.groupByCause(m, now) // another switch may be dead behind one that is back
		s.endOutages(m, now)
	}
}

// endOutages updates which machines are down in each outage, and ends the outages that are over. It
// reports whether it has ended any.
func (s *state) endOutages(m *meshView, now time.Time) (ended bool) {
	members := map[string][]*instance{}
	for in := range s.allInstances {
		if in.Outage != "" {
			members[in.Outage] = append(members[in.Outage], in)
		}
	}

	for id, o := range s.Outages {
		o.downIDs = nil
		for _, in := range members[id] {
			o.downIDs = append(o.downIDs, in.Node)
		}

		// The outage goes on if it is not over. It also goes on while this controller is overloaded
		// and cannot tell which machines are down, unless it is a source group.
		if m.GetOverloaded() && o.Cause != sourceCause || !o.isOver(m, now) {
			o.Recovering = time.Time{}
			continue
		}
		if o.Recovering.IsZero() {
			o.Recovering = now
		}
		if now.Sub(o.Recovering) < o.gracePeriod(m) {
			continue
		}

		// The grace period has passed. Machines that are still down get alerts of their own again.
		for _, in := range members[id] {
			in.Outage = ""
			in.Straggler = true
		}
		a := o.toAlert(m, slices.Collect(maps.Keys(o.Members)), now)
		if o.SwitchedOff {
			a.ResolvedReason = fleet.SwitchedOff
		}
		s.resolveAlert(a, now)
		delete(s.Outages, id)
		ended = true
	}
	return ended
}

// isGroupable reports whether an instance may join an outage: it says that its machine is down, and
// nobody has silenced it. Brokers, accounts and their devices are never groupable, because they say
// nothing about a site.
func (s *state) isGroupable(m *meshView, in *instance, now time.Time) bool {
	isNotDown := !in.Down || in.suppressed || in.isStoppedOnPurpose()
	if isNotDown || m.Agentless.Source(in.Node) != nil {
		return false
	}
	machine := m.Machine(in.Node)
	isCertain := in.isFiring() || !s.mayBeCutOff(now)
	return isCertain && isOffline(machine) && m.longestSilence(in.ID, machine, now).end == 0
}

// groupByPlace groups the instances of one rule by the places of their machines. It leaves out
// devices without an agent, whose simultaneous failures are too often unrelated.
func (s *state) groupByPlace(m *meshView, ruleKey string, now time.Time) {
	ungrouped := map[place][]*instance{}
	for _, in := range s.Active[ruleKey] {
		mayJoin := in.Outage == "" && !in.Straggler
		if mayJoin && s.isGroupable(m, in, now) && !isPolled(m.Machine(in.Node)) {
			for _, p := range placesOf(m.Machine(in.Node)) {
				ungrouped[p] = append(ungrouped[p], in)
			}
		}
	}
	if len(ungrouped) == 0 {
		return
	}

	// An outage covers its own place and the places of its machines.
	outageAt := map[place]*outage{}
	coverPlaces := func(o *outage, node string) {
		for _, p := range placesOf(m.Machine(node)) {
			outageAt[p] = cmp.Or(outageAt[p], o)
		}
	}
	for _, id := range slices.Sorted(maps.Keys(s.Outages)) {
		if o := s.Outages[id]; o.Rule == ruleKey && o.Cause != switchCause && o.Cause != sourceCause {
			outageAt[o.Place] = o
			for node := range o.Members {
				coverPlaces(o, node)
			}
		}
	}

	// join adds an instance to an outage that covers one of its places, unless the machine went
	// down long before that outage began.
	join := func(in *instance) {
		machine := m.Machine(in.Node)
		for _, p := range placesOf(machine) {
			if o := outageAt[p]; o != nil && in.Outage == "" && o.Since.Sub(in.Since) <= maxOutageGap {
				in.Outage = o.ID
				s.changed = true
				o.Members[in.Node] = newOutageMember(machine, in.Since.UnixMilli())
				coverPlaces(o, in.Node)
			}
		}
	}

	// Sites come before addresses, and the order is the same on every controller.
	for _, p := range slices.SortedFunc(maps.Keys(ungrouped), func(a, b place) int {
		return cmp.Or(cmp.Compare(a.Address, b.Address), cmp.Compare(a.Customer, b.Customer), cmp.Compare(a.Site, b.Site))
	}) {
		// Join the existing outages first. Then try to start an outage with the remaining
		// instances, and let them join that.
		for _, in := range ungrouped[p] {
			join(in)
		}
		if outageAt[p] == nil {
			outageAt[p] = s.tryStartOutage(p, ungrouped[p], now)
		}
		for _, in := range ungrouped[p] {
			join(in)
		}
	}
}

// tryStartOutage starts an outage if two of the candidates went down together and one of the two is
// firing. It returns the outage, which has no members yet, or nil.
func (s *state) tryStartOutage(p place, candidates []*instance, now time.Time) *outage {
	candidates = slices.DeleteFunc(slices.Clone(candidates), func(in *instance) bool { return in.Outage != "" })
	slices.SortFunc(candidates, func(a, b *instance) int { return a.Since.Compare(b.Since) })

	for i := 1; i < len(candidates); i++ {
		first := candidates[i-1]
		second := candidates[i]
		if second.Since.Sub(first.Since) > maxOutageGap || !first.isFiring() && !second.isFiring() {
			continue
		}

		id := alertID(first.Rule, "outage", p.Address, p.Customer, p.Site)
		if s.Resolved[id].GetResolvedAt() > first.Since.Add(maxOutageGap).UnixMilli() {
			continue // they were down before the last outage ended, and could not join
		}
		return s.beginOutage(id, p, first, []*instance{second}, now)
	}
	return nil
}

func newOutageMember(m *fleetv1.Machine, since int64) *fleetv1.AlertMachine {
	return &fleetv1.AlertMachine{Node: m.GetId(), Device: m.GetName(), Site: m.GetSite(), Customer: m.GetCustomer(), Since: since}
}

// toAlert returns the outage as an alert that lists the members with the IDs in nodes.
func (o *outage) toAlert(m *meshView, nodes []string, now time.Time) *fleetv1.Alert {
	a := o.period.newAlert(o.ID, maps.Clone(o.Labels))
	a.Thing = o.Place.Address
	a.DefaultRule = o.DefaultRule
	a.Cause = o.Cause

	if o.Cause == sourceCause {
		source := m.Machine(fleet.DeviceID(o.Place.Source, ""))
		o.SourceName = cmp.Or(source.GetName(), o.SourceName)
		a.Thing = o.SourceName
		a.Stale = !isOnline(source)
		if source == nil && o.DefaultRule {
			a.ResolvedReason = noLongerPresent
		}
	} else if !o.Recovering.IsZero() && len(nodes) < len(o.Members) {
		a.Cause = "" // the cause does not explain the machines that are still down
	}

	var machines []*fleetv1.Machine
	for _, node := range nodes {
		if machine := m.Machine(node); machine != nil {
			machines = append(machines, machine)
			o.Members[node] = newOutageMember(machine, o.Members[node].GetSince())
			o.Members[node].Head = node == o.Head
		}
		a.Machines = append(a.Machines, o.Members[node])
	}
	slices.SortFunc(a.Machines, func(a, b *fleetv1.AlertMachine) int { return cmp.Compare(a.GetDevice(), b.GetDevice()) })
	// In a source group, one device may have alerts about several things.
	a.Machines = slices.CompactFunc(a.Machines, func(a, b *fleetv1.AlertMachine) bool { return a.GetNode() == b.GetNode() })

	describeOutage(a)
	m.addImpact(a)
	m.markSilenced(a, o.period, now, machines...)
	return a
}

// describeOutage sets the device, site, customer and texts of a grouped alert from its machines.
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

	// setCommonLabel sets a label if the machines have exactly one non-empty value for it, and
	// otherwise removes the label.
	setCommonLabel := func(label string, values map[string]bool) string {
		delete(values, "")
		delete(a.Labels, label)
		for value := range values {
			if len(values) == 1 {
				a.Labels[label] = value
			}
		}
		return a.Labels[label]
	}
	a.Site, a.Customer = setCommonLabel("site", sites), setCommonLabel("customer", customers)

	where := ""
	if a.Site != "" {
		where = " at " + a.Site
	} else if a.Thing != "" {
		where = " behind " + a.Thing
	}
	nameList := strings.Join(names[:min(len(names), maxNamesInSummary)], ", ")
	if len(names) > maxNamesInSummary {
		nameList += fmt.Sprintf(" and %d more", len(names)-maxNamesInSummary)
	}

	if a.Cause == switchCause && a.Device == "" {
		a.Cause = "" // the switch is not among the machines, as for a reader who may not see it
	}
	a.Action = "Check power and the internet connection there."
	// Choose the texts. From here on, a.Device is the switch at the head of the outage, if there is
	// one, and names lists the other machines.
	switch {
	case a.Cause == sourceCause:
		a.Summary, a.Action = sourceGroupTexts(a, len(names), nameList)
	case a.Cause == unpolledCause:
		a.Summary = fmt.Sprintf("%d devices%s have no working poller, so their state is unknown: %s", len(names), where, nameList)
		if len(names) == 1 {
			a.Summary = nameList + where + " has no working poller, so its state is unknown"
		}
		a.Action = "See why: warren sources"
	case a.Device != "" && len(names) == 0:
		a.Summary = "Switch " + a.Device + where + " is down"
		a.Action = "Check the power and the uplink of the switch."
	case a.Device != "" && a.Cause == siteCause:
		a.Summary = fmt.Sprintf("Site %s is unreachable: switch %s and %d more are down: %s", a.Site, a.Device, len(names), nameList)
		a.Action = "Check that switch, and power and the internet connection there."
	case a.Device != "":
		a.Summary = fmt.Sprintf("Switch %s%s is down, and %d more behind it: %s", a.Device, where, len(names), nameList)
		a.Action = "Check the power and the uplink of the switch."
	case len(names) == 1:
		a.Summary = nameList + where + " is down"
	case a.Cause == siteCause:
		a.Summary = fmt.Sprintf("Site %s is unreachable: %d devices are down: %s", a.Site, len(names), nameList)
	default:
		a.Summary = fmt.Sprintf("%d machines%s are down: %s", len(names), where, nameList)
	}

	a.Summary += unpolledSentence(a.GetUnpolled())
	a.Annotations = map[string]string{"summary": a.Summary, "action": a.Action}
}
