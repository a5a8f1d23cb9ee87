package cloud

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"warren/programs/poller/kind"

	fleetv1 "warren/api/warren/fleet/v1"
)

// The states of an instance.
const (
	Running    = "running"
	Stopped    = "stopped"
	Starting   = "starting"
	Stopping   = "stopping"
	Suspended  = "suspended"
	Terminated = "terminated"
	Unknown    = "unknown"
)

const (
	// maxListed bounds the tags and the interfaces of one instance, and the addresses of one interface.
	maxListed = 100
	// maxPorts bounds the open ports of one instance.
	maxPorts = 1000
)

// Instance is a machine as its provider describes it. Its texts have not been made safe to show.
type Instance struct {
	// Key identifies the machine for its whole life. Ref is the reference that the provider's calls
	// take, which can change or pass to another machine.
	Key, Ref, Name string
	// Copyable means that with this provider a copy of a machine can have the Key of its original.
	// Where such a provider cannot read a Key, it gives the Ref instead.
	Copyable bool
	// Fingerprint, like Serial, distinguishes the machine from another one that gets its Ref later.
	Fingerprint string
	State       string
	// Fault says why the machine is down or impaired although nobody has asked for that. Warning
	// says what else is not known to be healthy while it runs.
	Fault, Warning string
	// Transitional is the provider's word for a state that is healthy only if it does not last.
	Transitional string
	// WhyUnknown explains the state Unknown. It is set where the provider reports the cause as a
	// problem of the source.
	WhyUnknown string
	Size       Size
	// ResizeStops means that the machine has to be stopped to grow, and HotPlug that some growth
	// needs no stop.
	ResizeStops, HotPlug bool
	// StopRisk says what a stop can destroy.
	StopRisk              string
	Zone, Host            string
	Vendor, Model, Serial string
	Hostname              string
	Interfaces            []Interface
	// Tags and OpenPorts are nil where they could not be read.
	Tags      map[string]string
	OpenPorts []string
}

// Interface is a network adapter. An address may be followed by the length of its prefix.
type Interface struct {
	Name, MAC string
	Addresses []string
}

// Size is the size of an instance. In a request, a zero field means that the value stays as it is.
type Size struct {
	// Type is a cloud's name for the size.
	Type string
	// Memory is in MiB.
	CPUs, Memory int
}

func (s Size) String() string {
	if s.Type != "" {
		return kind.Text(s.Type)
	}
	var parts []string
	if s.CPUs > 0 {
		parts = append(parts, fmt.Sprintf("%d vCPU", s.CPUs))
	}
	switch {
	case s.Memory <= 0:
	case s.Memory%1024 == 0:
		parts = append(parts, fmt.Sprintf("%d GiB", s.Memory/1024))
	default:
		parts = append(parts, fmt.Sprintf("%d MiB", s.Memory))
	}
	return strings.Join(parts, ", ")
}

// satisfies reports whether s has every value that the request want sets.
func (s Size) satisfies(want Size) bool {
	return s == Size{cmp.Or(want.Type, s.Type), cmp.Or(want.CPUs, s.CPUs), cmp.Or(want.Memory, s.Memory)}
}

// Unlisted returns the Fault or Warning for a provider's word that is not listed as healthy.
func Unlisted(what, word string) string {
	return fmt.Sprintf("%s is %.40q, which is not known to be healthy", what, word)
}

// transitionalState returns the name of the instance's state if that should not last, and otherwise
// "".
func (i Instance) transitionalState() string {
	unexplained := i.State == Unknown && i.Fault == "" && i.WhyUnknown == ""
	if i.State == Starting || i.State == Stopping || unexplained {
		return i.State
	}
	return i.Transitional
}

// inventory describes i in texts that are safe to show.
func (i Instance) inventory() *fleetv1.Inventory {
	vm := &fleetv1.VirtualMachine{
		State: cmp.Or(i.State, Unknown), Size: i.Size.String(), Zone: kind.Text(i.Zone), Host: kind.Text(i.Host),
		OpenPortsKnown: i.OpenPorts != nil, ResizeStops: i.ResizeStops && i.State != Stopped, Tags: map[string]string{},
		HotPlug: i.HotPlug, StopRisk: kind.Text(i.StopRisk),
	}
	if i.Copyable {
		vm.Reference = kind.Text(i.Ref)
	}
	inv := &fleetv1.Inventory{Vm: vm, Hostname: kind.Text(i.Hostname), Hardware: &fleetv1.Hardware{
		Vendor: kind.Text(i.Vendor), Model: kind.Text(i.Model), Serial: kind.Text(i.Serial), Virtual: true,
		Cores: uint32(max(i.Size.CPUs, 0)), MemoryBytes: uint64(max(i.Size.Memory, 0)) << 20,
	}}
	for _, key := range truncate(inv, "tags", maxListed, slices.Sorted(maps.Keys(i.Tags))) {
		vm.Tags[kind.Text(key)] = kind.Text(i.Tags[key])
	}
	for _, port := range truncate(inv, "open_ports", maxPorts, slices.Compact(slices.Sorted(slices.Values(i.OpenPorts)))) {
		vm.OpenPorts = append(vm.OpenPorts, kind.Text(port))
	}
	for _, nic := range truncate(inv, "interfaces", maxListed, i.Interfaces) {
		adapter := &fleetv1.NetworkInterface{Name: kind.Text(nic.Name), Mac: kind.Text(strings.ToLower(nic.MAC)), Up: i.State == Running}
		for _, text := range nic.Addresses {
			prefix, err := netip.ParsePrefix(text)
			if address, addressErr := netip.ParseAddr(text); addressErr == nil {
				prefix = netip.PrefixFrom(address, address.BitLen())
				err = nil
			}
			isRoutable := err == nil && prefix.Addr().IsGlobalUnicast()
			if isRoutable && len(adapter.Addresses) <= maxListed && !slices.Contains(adapter.Addresses, prefix.String()) {
				adapter.Addresses = append(adapter.Addresses, prefix.String())
			}
		}
		adapter.Addresses = truncate(inv, "addresses", maxListed, adapter.Addresses)
		inv.Interfaces = append(inv.Interfaces, adapter)
	}
	return inv
}

// truncate cuts a list to its limit, and records the cut in the inventory as an unread section.
func truncate[T any](inv *fleetv1.Inventory, section string, limit int, list []T) []T {
	if len(list) > limit {
		inv.Unread = append(inv.Unread, &fleetv1.UnreadSection{Section: section, Cause: "failed", Reason: fmt.Sprintf("only the first %d are kept", limit)})
	}
	return list[:min(len(list), limit)]
}

// changeEvents returns an event for each difference in state, size and tags between two
// descriptions of a machine.
func changeEvents(before, after *fleetv1.VirtualMachine) (events []*fleetv1.Event) {
	compare := func(subject, was, now string) {
		if was != now && was != "" && now != "" {
			events = append(events, &fleetv1.Event{Kind: "vm.changed", Subject: subject, Before: was, After: now, Summary: kind.Text(subject + " " + was + " -> " + now)})
		}
	}
	compare("state", before.GetState(), after.GetState())
	compare("size", before.GetSize(), after.GetSize())
	keys := slices.AppendSeq(slices.Collect(maps.Keys(before.GetTags())), maps.Keys(after.GetTags()))
	slices.Sort(keys)
	for _, key := range slices.Compact(keys) {
		was, had := before.GetTags()[key]
		now, has := after.GetTags()[key]
		e := &fleetv1.Event{Subject: key, Before: was, After: now}
		switch {
		case !had:
			e.Kind = "tag.added"
			e.Summary = "tag " + strings.TrimSuffix(key+"="+now, "=") + " added"
		case !has:
			e.Kind = "tag.removed"
			e.Summary = "tag " + strings.TrimSuffix(key+"="+was, "=") + " removed"
		case was != now:
			e.Kind = "tag.changed"
			e.Summary = "tag " + key + " " + was + " -> " + now
		default:
			continue
		}
		e.Summary = kind.Text(e.GetSummary())
		events = append(events, e)
	}
	return events
}
