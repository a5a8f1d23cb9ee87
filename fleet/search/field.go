package search

import (
	"slices"
	"strings"
	"time"

	"cel.dev/cel-go/common/types"
	"cel.dev/cel-go/common/types/ref"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet/support"
)

// Device holds the facts about a machine that a search reads. Summary and Inventory may be nil.
type Device struct {
	Record  *fleetv1.DeviceRecord
	Summary *fleetv1.DeviceSummary
	// Inventory is the whole inventory, including the lists that Summary lacks.
	Inventory *fleetv1.Inventory
	// OpenCVEs is set together with Inventory.
	OpenCVEs func() CVEs
	// individual is set only for a device in an Index, and holds its individual fields. Record and
	// Summary are then those of its cohort.
	individual *entry
}

// Depth says how much must be known of a machine to read a field. Each depth includes those before
// it.
type Depth int

// The depths, from the cheapest to the most expensive.
const (
	Record   Depth = iota // the signed record, which every member has
	Summary               // the summary, which controllers keep in memory
	Lists                 // the inventory's lists, which controllers read from disk
	Packages              // the list of packages, which is the longest
)

// field is one searchable property of a machine. Its path, such as os.version, follows "device." in
// an expression.
type field struct {
	path, help string
	accessor
}

// accessor reads a field of a Device.
type accessor struct {
	// kind is the field's type as Fields shows it, such as "string" or "map".
	kind  string
	depth Depth
	// get returns the field's value, or nil if it is unknown.
	get func(*Device) ref.Val
}

// Fields returns the fields that expressions can use.
func Fields() []*fleetv1.SearchField {
	var out []*fleetv1.SearchField
	for _, f := range allFields() {
		out = append(out, &fleetv1.SearchField{Path: f.path, Type: f.kind, Help: f.help, Countable: f.isCountable()})
	}
	return out
}

func (f field) isCountable() bool { return f.depth <= Summary && f.kind != "timestamp" }

func allFields() []field {
	return redirectIndividualFields(slices.Concat(recordFields(), summaryFields(), listFields(), agentlessFields(), sensorFields(), vmFields(), []field{cvesField()}))
}

// recordFields returns the fields of a device's record, which are always known.
func recordFields() []field {
	type record = fleetv1.DeviceRecord
	text := func(get func(*record) string) accessor {
		return accessor{"string", Record, func(d *Device) ref.Val { return types.String(get(d.Record)) }}
	}
	flag := func(get func(*record) bool) accessor {
		return accessor{"bool", Record, func(d *Device) ref.Val { return types.Bool(get(d.Record)) }}
	}
	list := func(get func(*record) []string) accessor {
		return accessor{"list", Record, func(d *Device) ref.Val { return stringList(get(d.Record)) }}
	}
	timeValue := func(get func(*record) int64) accessor {
		return accessor{"timestamp", Record, func(d *Device) ref.Val { return celTimestamp(get(d.Record)) }}
	}

	return []field{
		{"id", "NodeID", text((*record).GetId)},
		{"name", "name in the mesh", text((*record).GetName)},
		{"role", "device, gateway, controller, technician, client or agentless", text((*record).GetRole)},
		{"addresses", "overlay addresses", list((*record).GetAddresses)},
		{"tags", "tags", list((*record).GetTags)},
		{"site", "where it is", text((*record).GetSite)},
		{"customer", "customer it belongs to", text((*record).GetCustomer)},
		{"ownership", "managed or byod", text((*record).GetOwnership)},
		{"owner", "person it belongs to", text((*record).GetOwner)},
		{"online", "whether it answers", flag((*record).GetOnline)},
		{"asleep", "whether it is offline because it went to sleep", flag((*record).GetAsleep)},
		{"revoked", "whether it was revoked", flag((*record).GetRevoked)},
		{"joined", "when it joined", timeValue((*record).GetJoined)},
		{"expires", "when its record ends", timeValue((*record).GetExpires)},
		{"state", "online, offline, no-access, not-asked, unknown, expired or revoked", text((*record).GetState)},
	}
}

// section returns a part of a device's summary, or nil if the machine has not reported that part.
// Its methods make accessors for the part's fields, which are unknown whenever the part is nil.
type section[T any] func(*Device) *T

func (s section[T]) newAccessor(kind string, get func(*T) ref.Val) accessor {
	return accessor{kind, Summary, func(d *Device) ref.Val {
		if part := s(d); part != nil {
			return get(part)
		}
		return nil
	}}
}

// textValue treats the empty string as unknown.
func (s section[T]) textValue(get func(*T) string) accessor {
	return s.newAccessor("string", func(t *T) ref.Val { return nonZero(types.String(get(t))) })
}

func (s section[T]) boolValue(get func(*T) bool) accessor {
	return s.newAccessor("bool", func(t *T) ref.Val { return types.Bool(get(t)) })
}

func (s section[T]) intValue(get func(*T) uint32) accessor {
	return s.newAccessor("int", func(t *T) ref.Val { return types.Int(get(t)) })
}

func (s section[T]) bytesValue(get func(*T) int64) accessor {
	return s.newAccessor("bytes", func(t *T) ref.Val { return types.Int(get(t)) })
}

func (s section[T]) doubleValue(get func(*T) float64) accessor {
	return s.newAccessor("double", func(t *T) ref.Val { return types.Double(get(t)) })
}

func (s section[T]) listValue(get func(*T) []string) accessor {
	return s.newAccessor("list", func(t *T) ref.Val { return stringList(get(t)) })
}

// timeValue takes a time in Unix milliseconds, and treats 0 as unknown.
func (s section[T]) timeValue(get func(*T) int64) accessor {
	return s.newAccessor("timestamp", func(t *T) ref.Val {
		if ms := get(t); ms != 0 {
			return celTimestamp(ms)
		}
		return nil
	})
}

// subsection narrows s to one of its messages, or to one of its optional scalars. An accessor reads
// such a scalar with deref.
func subsection[T, V any](s section[T], get func(*T) *V) section[V] {
	return func(d *Device) *V {
		if part := s(d); part != nil {
			return get(part)
		}
		return nil
	}
}

func deref[V any](v *V) V { return *v }

// ifSecurityKnown returns u, or nil if the package manager does not tell security updates from
// others.
func ifSecurityKnown(u *fleetv1.Updates) *fleetv1.Updates {
	if u.GetSecurityUnknown() {
		return nil
	}
	return u
}

// summaryFields returns the fields that are read from a machine's summary.
func summaryFields() []field {
	type (
		summary   = fleetv1.DeviceSummary
		inventory = fleetv1.Inventory
		system    = fleetv1.OperatingSystem
		hardware  = fleetv1.Hardware
		readings  = fleetv1.LatestReadings
		disk      = fleetv1.DiskReading
	)

	sum := section[summary](func(d *Device) *summary { return d.Summary })
	inv := subsection(sum, (*summary).GetInventory)
	latest := section[readings]((*Device).latestReadings)
	os := subsection(inv, (*inventory).GetOs)
	hw := subsection(inv, (*inventory).GetHardware)
	updates := subsection(inv, (*inventory).GetUpdates)
	firewall := subsection(inv, (*inventory).GetFirewall)
	scanner := subsection(inv, (*inventory).GetAntivirus)
	root := subsection(latest, (*readings).GetDisk)
	fullest := subsection(latest, (*readings).GetFullestDisk)
	// managed is the summary of any machine but a private one, which reports no lists.
	managed := subsection(sum, func(s *summary) *summary {
		if !hasLists(s.GetInventory()) {
			return nil
		}
		return s
	})

	return []field{
		{"last_seen", "when a controller last heard of it", sum.timeValue((*summary).GetLastSeen)},
		{"reported", "when it last sent its inventory", sum.timeValue((*summary).GetReported)},
		{"measured", "when CPU, memory and disk were last read", latest.timeValue((*readings).GetTime)},
		{"hostname", "its own host name", inv.textValue((*inventory).GetHostname)},
		{"agent_version", "version of warren", inv.textValue((*inventory).GetAgentVersion)},
		{"boot_time", "when it started, by its own clock", inv.timeValue((*inventory).GetBootTime)},
		{"os.name", "operating system, such as debian", os.textValue((*system).GetName)},
		{"os.version", "its version; compare with version()", os.textValue((*system).GetVersion)},
		{"os.pretty_name", "its full name", os.textValue((*system).GetPrettyName)},
		{"os.kernel", "kernel release", os.textValue((*system).GetKernel)},
		{"os.arch", "architecture, such as amd64", os.textValue((*system).GetArch)},
		{"hardware.vendor", "manufacturer", hw.textValue((*hardware).GetVendor)},
		{"hardware.model", "model", hw.textValue((*hardware).GetModel)},
		{"hardware.serial", "serial number", hw.textValue((*hardware).GetSerial)},
		{"hardware.firmware", "firmware version", hw.textValue((*hardware).GetFirmware)},
		{"hardware.virtual", "whether it is a virtual machine", hw.boolValue((*hardware).GetVirtual)},
		{"cpu.model", "processor", hw.textValue((*hardware).GetCpu)},
		{"cpu.cores", "logical processors", hw.newAccessor("int", func(h *hardware) ref.Val { return nonZero(types.Int(h.GetCores())) })},
		{"cpu.used", "CPU in use, from 0 to 1", subsection(latest, func(r *readings) *float64 { return r.CpuUsed }).doubleValue(deref)},
		{"cpu.load", "load average over five minutes", subsection(latest, func(r *readings) *float64 { return r.Load }).doubleValue(deref)},
		{"memory.total", "memory", hw.newAccessor("bytes", func(h *hardware) ref.Val { return nonZero(types.Int(h.GetMemoryBytes())) })},
		{"memory.available", "available memory", subsection(latest, func(r *readings) *int64 { return r.MemoryAvailable }).bytesValue(deref)},
		{"memory.used", "memory in use, from 0 to 1", subsection(latest, func(r *readings) *float64 { return r.MemoryUsed }).doubleValue(deref)},
		{"disk.size", "size of the root file system", root.bytesValue((*disk).GetSize)},
		{"disk.free", "free space on the root file system", root.bytesValue((*disk).GetFree)},
		{"disk.used", "root file system in use, from 0 to 1", root.doubleValue((*disk).GetUsed)},
		{"disk.fullest.mount", "mount point of the fullest file system", fullest.textValue((*disk).GetMount)},
		{"disk.fullest.free", "free space on the fullest file system", fullest.bytesValue((*disk).GetFree)},
		{"disk.fullest.used", "fullest file system in use, from 0 to 1", fullest.doubleValue((*disk).GetUsed)},
		{"disk.failing", "disks that SMART reports as failing", subsection(sum, func(s *summary) *uint32 { return s.DisksFailing }).intValue(deref)},
		{"disk.encrypted", "whether the root file system is encrypted", subsection(inv, func(i *inventory) *bool { return i.DiskEncrypted }).boolValue(deref)},
		{"screen_lock", "whether a private machine locks its screen", subsection(inv, func(i *inventory) *bool { return i.ScreenLock }).boolValue(deref)},
		{"package_count", "installed packages", inv.newAccessor("int", func(i *inventory) ref.Val { return nonZero(types.Int(i.GetPackageCount())) })},
		{"updates.pending", "pending updates", updates.intValue((*fleetv1.Updates).GetPending)},
		{"updates.security", "pending security updates", subsection(updates, ifSecurityKnown).intValue((*fleetv1.Updates).GetSecurity)},
		{"updates.checked", "when it last fetched its package lists", updates.timeValue((*fleetv1.Updates).GetListsTime)},
		{"reboot_required", "whether an update waits for a reboot", subsection(inv, func(i *inventory) *bool { return i.RebootRequired }).boolValue(deref)},
		{"services_failed", "failed services", subsection(sum, func(s *summary) *uint32 { return s.ServicesFailed }).intValue(deref)},
		{"firewall.name", "nftables, iptables, or the product on Windows", firewall.textValue((*fleetv1.Firewall).GetName)},
		{"firewall.enabled", "whether connections to unused ports are refused", firewall.boolValue((*fleetv1.Firewall).GetEnabled)},
		{"firewall.rules", "rules for incoming packets", firewall.intValue((*fleetv1.Firewall).GetRules)},
		{"antivirus.name", "virus scanner", scanner.textValue((*fleetv1.Antivirus).GetName)},
		{"antivirus.running", "whether the scanner's daemon runs", scanner.boolValue((*fleetv1.Antivirus).GetRunning)},
		{"antivirus.updated", "date of the scanner's signatures", scanner.timeValue((*fleetv1.Antivirus).GetSignaturesTime)},
		{"ips", "IP addresses of its interfaces", managed.listValue((*summary).GetIps)},
		{"macs", "MAC addresses of its interfaces", managed.listValue((*summary).GetMacs)},
		{"users", "who is logged in", managed.listValue((*summary).GetUsers)},
		{"os.support", "supported, ending (within a year), ended or unknown", sum.newAccessor("string", supportState(time.Now()))},
		{"os.support_ends", "last day on which the system gets security updates", sum.timeValue(supportEnd)},
	}
}

func supportState(now time.Time) func(*fleetv1.DeviceSummary) ref.Val {
	return func(s *fleetv1.DeviceSummary) ref.Val {
		if s.GetInventory().GetOs() == nil {
			return nil
		}
		return types.String(support.ReleaseOfSummary(s).State(now))
	}
}

// supportEnd returns the end of the operating system's support in Unix milliseconds, or 0 if it is
// unknown.
func supportEnd(s *fleetv1.DeviceSummary) int64 {
	return max(support.ReleaseOfSummary(s).End.UnixMilli(), 0)
}

// nonZero returns v, or nil, which stands for unknown, if v is the zero value.
func nonZero[V interface {
	comparable
	ref.Val
}](v V) ref.Val {
	var zero V
	if v == zero {
		return nil
	}
	return v
}

func stringList(list []string) ref.Val { return types.NewStringList(types.DefaultTypeAdapter, list) }

func celTimestamp(ms int64) ref.Val { return types.Timestamp{Time: time.UnixMilli(ms).UTC()} }

// parentMap returns the map, nested in root, in which the last element of a dotted path belongs,
// and that element. It creates the maps on the way.
func parentMap(root map[string]any, path string) (map[string]any, string) {
	head, rest, nested := strings.Cut(path, ".")
	if !nested {
		return root, path
	}

	child, ok := root[head].(map[string]any)
	if !ok {
		child = map[string]any{}
		root[head] = child
	}
	return parentMap(child, rest)
}
