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
	// Copyable means that with this provider the copy of a machine can have the same Key as the
	// original. If such a provider cannot read a machine's Key, it sets Key to Ref.
	Copyable bool
	// Fingerprint, like Serial, distinguishes the machine from another one that gets its Ref later.
	Fingerprint string
	State       string
	// Fault says why the machine is down or impaired although nobody has asked for that. Warning
	// describes a lesser condition of a running machine that is not known to be healthy.
	Fault, Warning string
	// Transitional is the provider's word for a state that is healthy only if it does not last.
	Transitional string
	// WhyUnknown explains the state Unknown. It is set only if the provider also reports the cause
	// as a problem of the source.
	WhyUnknown string
	Size       Size
	// ResizeStops means that the machine has to be stopped to grow. HotPlug means that at least
	// some growth needs no stop.
	ResizeStops, HotPlug bool
	// StopRisk describes the damage that stopping the machine can do. It is empty if there is none.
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

// UnknownValueText returns the Fault or Warning for a provider's value that is not known to be
// healthy. subject says what has the value, such as "its state".
func UnknownValueText(subject, value string) string {
	return fmt.Sprintf("%s is %.40q, which is not known to be healthy", subject, value)
}

// transitionalState returns the name of the instance's state if the state should not last.
// Otherwise it returns "".
func (i Instance) transitionalState() string {
	unexplained := i.State == Unknown && i.Fault == "" && i.WhyUnknown == ""
	if i.State == Starting || i.State == Stopping || unexplained {
		return i.State
	}
	return i.Transitional
}

// toInventory converts i to an inventory whose texts are safe to show.
func (i Instance) toInventory() *fleetv1.Inventory {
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

	for _, key := range truncateList(inv, "tags", maxListed, slices.Sorted(maps.Keys(i.Tags))) {
		vm.Tags[kind.Text(key)] = kind.Text(i.Tags[key])
	}
	for _, port := range truncateList(inv, "open_ports", maxPorts, slices.Compact(slices.Sorted(slices.Values(i.OpenPorts)))) {
		vm.OpenPorts = append(vm.OpenPorts, kind.Text(port))
	}

	for _, nic := range truncateList(inv, "interfaces", maxListed, i.Interfaces) {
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
		adapter.Addresses = truncateList(inv, "addresses", maxListed, adapter.Addresses)
		inv.Interfaces = append(inv.Interfaces, adapter)
	}
	return inv
}

// truncateList cuts a list to its limit, and records the cut in the inventory as an unread section.
func truncateList[T any](inv *fleetv1.Inventory, section string, limit int, list []T) []T {
	if len(list) > limit {
		inv.Unread = append(inv.Unread, &fleetv1.UnreadSection{Section: section, Cause: "failed", Reason: fmt.Sprintf("only the first %d are kept", limit)})
	}
	return list[:min(len(list), limit)]
}

// changeEvents returns an event for each difference in state, size and tags between two
// descriptions of a machine.
func changeEvents(before, after *fleetv1.VirtualMachine) (events []*fleetv1.Event) {
	addIfChanged := func(subject, oldValue, newValue string) {
		if oldValue != newValue && oldValue != "" && newValue != "" {
			events = append(events, &fleetv1.Event{Kind: "vm.changed", Subject: subject, Before: oldValue, After: newValue, Summary: kind.Text(subject + " " + oldValue + " -> " + newValue)})
		}
	}
	addIfChanged("state", before.GetState(), after.GetState())
	addIfChanged("size", before.GetSize(), after.GetSize())

	keys := slices.AppendSeq(slices.Collect(maps.Keys(before.GetTags())), maps.Keys(after.GetTags()))
	slices.Sort(keys)
	for _, key := range slices.Compact(keys) {
		oldValue, had := before.GetTags()[key]
		newValue, has := after.GetTags()[key]
		e := &fleetv1.Event{Subject: key, Before: oldValue, After: newValue}
		switch {
		case !had:
			e.Kind = "tag.added"
			e.Summary = "tag " + strings.TrimSuffix(key+"="+newValue, "=") + " added"
		case !has:
			e.Kind = "tag.removed"
			e.Summary = "tag " + strings.TrimSuffix(key+"="+oldValue, "=") + " removed"
		case oldValue != newValue:
			e.Kind = "tag.changed"
			e.Summary = "tag " + key + " " + oldValue + " -> " + newValue
		default:
			continue
		}
		e.Summary = kind.Text(e.GetSummary())
		events = append(events, e)
	}
	return events
}
