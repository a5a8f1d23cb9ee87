package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/node/client"
	"warren/node/fault"
)

// agentlessJSON has the keys that only a device without an agent has.
type agentlessJSON struct {
	// Class is there only for a device without an agent, as are `source`, `kind`, `target`, `poller` and
	// `reason`.
	Class  string `json:"class"`
	Source string `json:"source"`
	Kind   string `json:"kind"`
	Target string `json:"target"`
	Poller string `json:"poller"`
	Reason string `json:"reason"`
	// Stopped means that somebody has stopped this virtual machine.
	Stopped bool `json:"stopped,omitempty"`
	// Member is the ID of the member that runs on this virtual machine.
	Member string `json:"member,omitempty"`
}

func agentlessOf(hit *fleetv1.SearchHit) *agentlessJSON {
	r := hit.GetRecord().GetAgentless()
	if r == nil {
		return nil
	}
	return &agentlessJSON{cmp.Or(hit.GetSummary().GetInventory().GetClass(), r.GetClass()), r.GetSource(), r.GetKind(), r.GetTarget(), r.GetPoller(), r.GetReason(), r.GetStopped(), r.GetMember()}
}

func (d description) agentless() bool { return d.GetHit().GetRecord().GetAgentless() != nil }

// polledRecord is how a device without an agent is, and who says so.
func (d description) polledRecord() [][2]string {
	r := d.GetHit().GetRecord()
	polled := agentlessOf(d.GetHit())
	return [][2]string{
		{"name", r.GetName()},
		{"id", r.GetId()},
		{"role", r.GetRole()},
		{"class", polled.Class},
		{"state", stateWords(r)},
		{"reason", polled.Reason},
		{"last seen", clock(millis(d.GetHit().GetSummary().GetLastSeen()))},
		{"source", fmt.Sprintf("%s (%s %s)", polled.Source, polled.Kind, polled.Target)},
		{"poller", dash(polled.Poller)},
		d.link(),
		{"addresses", strings.Join(r.GetAddresses(), ", ")},
		{"tags", dash(strings.Join(r.GetTags(), ", "))},
		{"site", dash(r.GetSite())},
		{"customer", dash(r.GetCustomer())},
	}
}

// printSource shows the source of a device set, which is no device itself.
func (a *app) printSource(d description) error {
	r := d.GetHit().GetRecord()
	defer a.say("%s is a source with many devices. For more: warren sources show %[1]s", printable(r.GetName()))
	return a.printBlocks([][2]string{
		{"name", r.GetName()},
		{"state", stateWords(r)},
		{"reason", r.GetAgentless().GetReason()},
		{"source", r.GetAgentless().GetKind() + " " + r.GetAgentless().GetTarget()},
	}, labelled("alerts", d.alerts), d.changes())
}

// equipment has the rows of every class. A device leaves those of the others empty.
func (d description) equipment() [][2]string {
	e := d.GetInventory().GetEquipment()
	var supplies, unwell []string
	for _, s := range e.GetSupplies() {
		supplies = append(supplies, s.GetName()+": "+commas(supplyLevel(s), s.GetState()))
	}
	for _, c := range e.GetComponents() {
		if c.GetHealth() != "ok" {
			unwell = append(unwell, c.GetName()+": "+commas(c.GetHealth(), c.GetDetail()))
		}
	}
	if n := len(e.GetComponents()); n > 0 {
		unwell = slices.Insert(unwell, 0, fmt.Sprintf("%d of %d ok", n-len(unwell), n))
	}
	up := 0
	for _, p := range e.GetPorts() {
		if p.GetState() == "up" {
			up++
		}
	}
	return slices.Concat([][2]string{
		{"", onlyIf(e != nil && !d.GetHit().GetRecord().GetOnline(), "as it last reported:")},
		{"about", e.GetDescription()},
		{"location", e.GetLocation()},
		{"contact", e.GetContact()},
		{"power", commas(e.GetPower(), d.power)},
		{"battery", d.battery},
		{"health", onlyIf(e.GetPortsOnly(), "not monitored: only its ports are read; warren sources profiles add FILE reads more")},
		{"faults", strings.Join(e.GetFaults(), ", ")},
		{"ports", onlyIf(len(e.GetPorts()) > 0, fmt.Sprintf("%d of %d up; --ports lists them", up, len(e.GetPorts())))},
		{"uplinks", mention(e.GetPorts(), func(p *fleetv1.Port) string { return onlyIf(p.GetUplink(), p.GetName()+" "+p.GetState()) })},
		{"neighbours", mention(e.GetNeighbours(), func(n *fleetv1.Neighbour) string { return cmp.Or(n.GetName(), n.GetChassisId()) + " on " + n.GetPort() })},
	}, labelled("supplies", supplies), labelled("components", unwell))
}

func supplyLevel(s *fleetv1.Supply) string {
	return onlyIf(s.Remaining != nil, usedShare(s.GetRemaining()))
}

// readPower adds what a UPS or a server reports only as series. The rest is worth showing also
// while those cannot be had.
func (d *description) readPower(ctx context.Context, c *client.Local) {
	r := d.GetHit().GetRecord()
	class := d.GetInventory().GetClass()
	if class != "ups" && class != "pdu" && class != "server" {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	const names = "warren_(battery_.+|on_battery|power_watts)"
	res, _ := c.Query.Query(ctx, &fleetv1.QueryRequest{
		Expressions: []string{fmt.Sprintf("{node=%q, __name__=~%q}", r.GetId(), names)},
	})
	values := map[string]float64{}
	for _, result := range res.GetResults() {
		for _, s := range result.GetSeries() {
			if len(s.GetValues()) > 0 && r.GetOnline() {
				values[strings.TrimPrefix(s.GetLabels()["__name__"], "warren_")] = s.GetValues()[0]
			}
		}
	}
	has := func(name string) bool {
		_, ok := values[name]
		return ok
	}
	bypassed := slices.Contains(d.GetInventory().GetEquipment().GetFaults(), "on bypass")
	d.power = onlyIf(has("power_watts"), fmt.Sprintf("%.0f W", values["power_watts"]))
	d.battery = cmp.Or(commas(
		onlyIf(has("battery_ratio"), usedShare(values["battery_ratio"])+" charged"),
		onlyIf(has("battery_remaining_seconds"), fmt.Sprintf("lasts %.0f min", values["battery_remaining_seconds"]/60)),
		onlyIf(has("on_battery"), cmp.Or(onlyIf(values["on_battery"] > 0, "on battery"), onlyIf(bypassed, "on bypass"), "on mains")),
		onlyIf(values["battery_low"] > 0, "low"), onlyIf(values["battery_bad"] > 0, "has to be replaced"),
	), onlyIf(class == "ups", "no current reading"))
}

func equipmentLists() []deviceList {
	type inventory = fleetv1.Inventory
	ports := func(i *inventory) []*fleetv1.Port { return i.GetEquipment().GetPorts() }
	neighbours := func(i *inventory) []*fleetv1.Neighbour { return i.GetEquipment().GetNeighbours() }
	supplies := func(i *inventory) []*fleetv1.Supply { return i.GetEquipment().GetSupplies() }
	components := func(i *inventory) []*fleetv1.Component { return i.GetEquipment().GetComponents() }
	return []deviceList{
		inventoryList("ports", "ports of a switch", "PORT STATE SPEED UPLINK DESCRIPTION LEARNT", ports, func(p *fleetv1.Port) []string {
			speed := onlyIf(p.GetSpeed() > 0, fmt.Sprintf("%g Mbit/s", float64(p.GetSpeed()/1e3)/1e3))
			return []string{p.GetName(), p.GetState(), speed, onlyIf(p.GetUplink(), "yes"), p.GetDescription(), some(p.GetLearnt(), 0)}
		}),
		inventoryList("neighbours", "LLDP neighbours", "PORT NEIGHBOUR ITS-PORT ADDRESS CHASSIS", neighbours, func(n *fleetv1.Neighbour) []string {
			return []string{n.GetPort(), n.GetName(), n.GetRemotePort(), n.GetAddress(), n.GetChassisId()}
		}),
		inventoryList("supplies", "supplies of a printer", "SUPPLY COLOUR LEFT STATE", supplies, func(s *fleetv1.Supply) []string {
			return []string{s.GetName(), s.GetColour(), supplyLevel(s), s.GetState()}
		}),
		inventoryList("components", "fans, power supplies or other parts", "COMPONENT KIND HEALTH DETAIL", components, func(c *fleetv1.Component) []string {
			return []string{c.GetName(), c.GetKind(), c.GetHealth(), c.GetDetail()}
		}),
	}
}

// notForAgentless is the error for a command that needs a member and was given the name of a
// device without an agent. It is nil for any other word.
func notForAgentless(ctx context.Context, c *client.Local, word string) error {
	found, _ := c.Search.Describe(ctx, &fleetv1.DescribeRequest{Device: word})
	r := found.GetHit().GetRecord()
	if r.GetAgentless() == nil {
		return nil
	}
	polled := r.GetAgentless()
	hint := fmt.Sprintf("warren device %s, or warren sources test|set|remove %s", r.GetName(), polled.GetSource())
	if found.GetIsSource() {
		return fault.New(fault.Invalid, "%s is a source with many devices; this needs a machine that runs warren", printable(r.GetName())).Try("warren sources show %s", printable(r.GetName()))
	}
	if slices.Contains(polled.GetActions(), "on") {
		hint += "; reboot, shutdown and wake take it too"
	}
	return fault.New(fault.Invalid, "%s is a device without an agent, polled by %s; this needs a machine that runs warren", printable(r.GetName()), printable(polled.GetKind())).
		Try("%s", printable(hint))
}

// withAgentless adds the devices without an agent to what others completes, and with
// selector their tags too.
func (a *app) withAgentless(others cobra.CompletionFunc, selector bool) cobra.CompletionFunc {
	return func(cmd *cobra.Command, given []string, typed string) ([]string, cobra.ShellCompDirective) {
		all, directive := others(cmd, given, typed)
		if len(given) > 0 && !selector || strings.Contains(typed, "device.") {
			return all, directive
		}
		const query = `device.role == "agentless"`
		found := askBriefly(cmd.Context(), a, func(ctx context.Context, c *client.Local) []string {
			found := append(namesMatching(ctx, c, query, typed), countedValues(ctx, c, query, "source.name", "")...)
			if selector {
				found = append(found, countedValues(ctx, c, query, "tags", "tag:")...)
			}
			return found
		})
		for _, word := range found {
			if !slices.Contains(all, word) {
				all = append(all, word)
			}
		}
		return all, directive
	}
}
