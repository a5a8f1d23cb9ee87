package cloud

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"warren/fleet/poller/kind"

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

// maxListed bounds the tags, interfaces and addresses of one instance, and maxPorts its open ports.
const maxListed, maxPorts = 100, 1000

// Instance is a machine as its provider describes it. Its texts are as they came.
type Instance struct {
	// Key lasts, and Ref is what the provider's calls take.
	Key, Ref, Name string
	// Copyable tells that this provider's copies can have the Key of their original. Where it
	// cannot read a Key, it gives the Ref.
	Copyable bool
	// Fingerprint tells it, as Serial does, from a machine that gets its Ref later.
	Fingerprint string
	State       string
	// Fault says why it is down or impaired although nobody has asked for that, and Warning
	// what else is not known to be healthy while it runs.
	Fault, Warning string
	// Passing is the provider's word for a state that is healthy only if it does not last.
	Passing string
	// WhyUnknown explains the state Unknown, where the provider reports the cause as a problem of the source.
	WhyUnknown string
	Size       Size
	// ResizeStops tells that it has to be stopped to grow, and HotPlug that some growth needs no stop.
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

// Interface is a network adapter. An address may have the length of its prefix.
type Interface struct {
	Name, MAC string
	Addresses []string
}

// Size is that of an instance. In a request, what is zero stays as it is.
type Size struct {
	// Type is a cloud's name for it.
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

// has tells whether s is what a request asks for.
func (s Size) has(want Size) bool {
	return s == Size{cmp.Or(want.Type, s.Type), cmp.Or(want.CPUs, s.CPUs), cmp.Or(want.Memory, s.Memory)}
}

// Unlisted is the Fault or the Warning about a word of the provider that is not listed as healthy.
func Unlisted(what, word string) string {
	return fmt.Sprintf("%s is %.40q, which is not known to be healthy", what, word)
}

// passing is the word for a state that should not last, or empty.
func (i Instance) passing() string {
	if i.State == Starting || i.State == Stopping || i.State == Unknown && i.Fault+i.WhyUnknown == "" {
		return i.State
	}
	return i.Passing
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
	for _, key := range first(inv, "tags", maxListed, slices.Sorted(maps.Keys(i.Tags))) {
		vm.Tags[kind.Text(key)] = kind.Text(i.Tags[key])
	}
	for _, port := range first(inv, "open_ports", maxPorts, slices.Compact(slices.Sorted(slices.Values(i.OpenPorts)))) {
		vm.OpenPorts = append(vm.OpenPorts, kind.Text(port))
	}
	for _, nic := range first(inv, "interfaces", maxListed, i.Interfaces) {
		out := &fleetv1.NetworkInterface{Name: kind.Text(nic.Name), Mac: kind.Text(strings.ToLower(nic.MAC)), Up: i.State == Running}
		for _, text := range nic.Addresses {
			p, err := netip.ParsePrefix(text)
			if a, notOne := netip.ParseAddr(text); notOne == nil {
				p, err = netip.PrefixFrom(a, a.BitLen()), nil
			}
			if err == nil && p.Addr().IsGlobalUnicast() && len(out.Addresses) <= maxListed && !slices.Contains(out.Addresses, p.String()) {
				out.Addresses = append(out.Addresses, p.String())
			}
		}
		out.Addresses = first(inv, "addresses", maxListed, out.Addresses)
		inv.Interfaces = append(inv.Interfaces, out)
	}
	return inv
}

// first cuts a list to its limit, and says so in the inventory.
func first[T any](inv *fleetv1.Inventory, section string, limit int, list []T) []T {
	if len(list) > limit {
		inv.Unread = append(inv.Unread, &fleetv1.UnreadSection{Section: section, Cause: "failed", Reason: fmt.Sprintf("only the first %d are kept", limit)})
	}
	return list[:min(len(list), limit)]
}

// changes are the events between two descriptions of a machine.
func changes(before, after *fleetv1.VirtualMachine) (out []*fleetv1.Event) {
	for _, c := range [][3]string{{"state", before.GetState(), after.GetState()}, {"size", before.GetSize(), after.GetSize()}} {
		if c[1] != c[2] && c[1] != "" && c[2] != "" {
			out = append(out, &fleetv1.Event{Kind: "vm.changed", Subject: c[0], Before: c[1], After: c[2], Summary: kind.Text(c[0] + " " + c[1] + " -> " + c[2])})
		}
	}
	keys := slices.AppendSeq(slices.Collect(maps.Keys(before.GetTags())), maps.Keys(after.GetTags()))
	slices.Sort(keys)
	for _, key := range slices.Compact(keys) {
		was, had := before.GetTags()[key]
		is, has := after.GetTags()[key]
		e := &fleetv1.Event{Subject: key, Before: was, After: is}
		switch {
		case !had:
			e.Kind, e.Summary = "tag.added", "tag "+strings.TrimSuffix(key+"="+is, "=")+" added"
		case !has:
			e.Kind, e.Summary = "tag.removed", "tag "+strings.TrimSuffix(key+"="+was, "=")+" removed"
		case was != is:
			e.Kind, e.Summary = "tag.changed", "tag "+key+" "+was+" -> "+is
		default:
			continue
		}
		e.Summary = kind.Text(e.GetSummary())
		out = append(out, e)
	}
	return out
}
