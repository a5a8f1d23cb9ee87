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

// Device is what is known of a machine. Summary and Inventory may be nil.
type Device struct {
	Record  *fleetv1.DeviceRecord
	Summary *fleetv1.DeviceSummary
	// Inventory is the whole one, with its lists.
	Inventory *fleetv1.Inventory
	// OpenCVEs is set together with Inventory.
	OpenCVEs func() CVEs
	// own is set for a device of an Index, whose other parts are its cohort's.
	own *entry
}

// Depth is how much must be known of a machine. Each includes those before it.
type Depth int

// The depths.
const (
	Record   Depth = iota // every member has it
	Summary               // controllers have it in memory
	Lists                 // controllers read it from disk
	Packages              // the longest of the lists
)

// field is one path below the variable device.
type field struct {
	path, help string
	value
}

// value reads a field; get gives nil where it is unknown.
type value struct {
	kind  string
	depth Depth
	get   func(*Device) ref.Val
}

// Fields lists what expressions can use.
func Fields() []*fleetv1.SearchField {
	var out []*fleetv1.SearchField
	for _, f := range fields() {
		out = append(out, &fleetv1.SearchField{Path: f.path, Type: f.kind, Help: f.help, Countable: f.countable()})
	}
	return out
}

func (f field) countable() bool { return f.depth <= Summary && f.kind != "timestamp" }

func fields() []field {
	return withEntries(slices.Concat(recordFields(), summaryFields(), listFields(), agentlessFields(), sensorFields(), vmFields(), []field{cvesField()}))
}

func recordFields() []field {
	type record = fleetv1.DeviceRecord
	text := func(get func(*record) string) value {
		return value{"string", Record, func(d *Device) ref.Val { return types.String(get(d.Record)) }}
	}
	flag := func(get func(*record) bool) value {
		return value{"bool", Record, func(d *Device) ref.Val { return types.Bool(get(d.Record)) }}
	}
	list := func(get func(*record) []string) value {
		return value{"list", Record, func(d *Device) ref.Val { return stringList(get(d.Record)) }}
	}
	instant := func(get func(*record) int64) value {
		return value{"timestamp", Record, func(d *Device) ref.Val { return timestamp(get(d.Record)) }}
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
		{"joined", "when it joined", instant((*record).GetJoined)},
		{"expires", "when its record ends", instant((*record).GetExpires)},
		{"state", "online, offline, no-access, not-asked, unknown, expired or revoked", text((*record).GetState)},
	}
}

// section finds a part of a summary; nil where the machine has not reported it.
type section[T any] func(*Device) *T

func (s section[T]) value(kind string, get func(*T) ref.Val) value {
	return value{kind, Summary, func(d *Device) ref.Val {
		if part := s(d); part != nil {
			return get(part)
		}
		return nil
	}}
}

// text is unknown where it is empty.
func (s section[T]) text(get func(*T) string) value {
	return s.value("string", func(t *T) ref.Val { return nonZero(types.String(get(t))) })
}

func (s section[T]) flag(get func(*T) bool) value {
	return s.value("bool", func(t *T) ref.Val { return types.Bool(get(t)) })
}

func (s section[T]) count(get func(*T) uint32) value {
	return s.value("int", func(t *T) ref.Val { return types.Int(get(t)) })
}

func (s section[T]) bytes(get func(*T) int64) value {
	return s.value("bytes", func(t *T) ref.Val { return types.Int(get(t)) })
}

func (s section[T]) ratio(get func(*T) float64) value {
	return s.value("double", func(t *T) ref.Val { return types.Double(get(t)) })
}

func (s section[T]) list(get func(*T) []string) value {
	return s.value("list", func(t *T) ref.Val { return stringList(get(t)) })
}

// instant is unknown where it is 0.
func (s section[T]) instant(get func(*T) int64) value {
	return s.value("timestamp", func(t *T) ref.Val {
		if ms := get(t); ms != 0 {
			return timestamp(ms)
		}
		return nil
	})
}

// within narrows s to one of its messages, or to an optional scalar that deref reads.
func within[T, V any](s section[T], get func(*T) *V) section[V] {
	return func(d *Device) *V {
		if part := s(d); part != nil {
			return get(part)
		}
		return nil
	}
}

func deref[V any](v *V) V { return *v }

// classified is nil where the package manager does not tell security updates apart.
func classified(u *fleetv1.Updates) *fleetv1.Updates {
	if u.GetSecurityUnknown() {
		return nil
	}
	return u
}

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
	inv := within(sum, (*summary).GetInventory)
	now := section[readings]((*Device).readings)
	os := within(inv, (*inventory).GetOs)
	hw := within(inv, (*inventory).GetHardware)
	updates := within(inv, (*inventory).GetUpdates)
	firewall := within(inv, (*inventory).GetFirewall)
	scanner := within(inv, (*inventory).GetAntivirus)
	root := within(now, (*readings).GetDisk)
	fullest := within(now, (*readings).GetFullestDisk)
	managed := within(sum, func(s *summary) *summary {
		if !hasLists(s.GetInventory()) {
			return nil
		}
		return s
	})
	return []field{
		{"last_seen", "when a controller last heard of it", sum.instant((*summary).GetLastSeen)},
		{"reported", "when it last sent its inventory", sum.instant((*summary).GetReported)},
		{"measured", "when CPU, memory and disk were last read", now.instant((*readings).GetTime)},
		{"hostname", "its own host name", inv.text((*inventory).GetHostname)},
		{"agent_version", "version of warren", inv.text((*inventory).GetAgentVersion)},
		{"boot_time", "when it started, by its own clock", inv.instant((*inventory).GetBootTime)},
		{"os.name", "operating system, such as debian", os.text((*system).GetName)},
		{"os.version", "its version; compare with version()", os.text((*system).GetVersion)},
		{"os.pretty_name", "its full name", os.text((*system).GetPrettyName)},
		{"os.kernel", "kernel release", os.text((*system).GetKernel)},
		{"os.arch", "architecture, such as amd64", os.text((*system).GetArch)},
		{"hardware.vendor", "manufacturer", hw.text((*hardware).GetVendor)},
		{"hardware.model", "model", hw.text((*hardware).GetModel)},
		{"hardware.serial", "serial number", hw.text((*hardware).GetSerial)},
		{"hardware.firmware", "firmware version", hw.text((*hardware).GetFirmware)},
		{"hardware.virtual", "whether it is a virtual machine", hw.flag((*hardware).GetVirtual)},
		{"cpu.model", "processor", hw.text((*hardware).GetCpu)},
		{"cpu.cores", "logical processors", hw.value("int", func(h *hardware) ref.Val { return nonZero(types.Int(h.GetCores())) })},
		{"cpu.used", "CPU in use, from 0 to 1", within(now, func(r *readings) *float64 { return r.CpuUsed }).ratio(deref)},
		{"cpu.load", "load average over five minutes", within(now, func(r *readings) *float64 { return r.Load }).ratio(deref)},
		{"memory.total", "memory", hw.value("bytes", func(h *hardware) ref.Val { return nonZero(types.Int(h.GetMemoryBytes())) })},
		{"memory.available", "available memory", within(now, func(r *readings) *int64 { return r.MemoryAvailable }).bytes(deref)},
		{"memory.used", "memory in use, from 0 to 1", within(now, func(r *readings) *float64 { return r.MemoryUsed }).ratio(deref)},
		{"disk.size", "size of the root file system", root.bytes((*disk).GetSize)},
		{"disk.free", "free space on the root file system", root.bytes((*disk).GetFree)},
		{"disk.used", "root file system in use, from 0 to 1", root.ratio((*disk).GetUsed)},
		{"disk.fullest.mount", "mount point of the fullest file system", fullest.text((*disk).GetMount)},
		{"disk.fullest.free", "free space on the fullest file system", fullest.bytes((*disk).GetFree)},
		{"disk.fullest.used", "fullest file system in use, from 0 to 1", fullest.ratio((*disk).GetUsed)},
		{"disk.failing", "disks that SMART reports as failing", within(sum, func(s *summary) *uint32 { return s.DisksFailing }).count(deref)},
		{"disk.encrypted", "whether the root file system is encrypted", within(inv, func(i *inventory) *bool { return i.DiskEncrypted }).flag(deref)},
		{"screen_lock", "whether a private machine locks its screen", within(inv, func(i *inventory) *bool { return i.ScreenLock }).flag(deref)},
		{"package_count", "installed packages", inv.value("int", func(i *inventory) ref.Val { return nonZero(types.Int(i.GetPackageCount())) })},
		{"updates.pending", "pending updates", updates.count((*fleetv1.Updates).GetPending)},
		{"updates.security", "pending security updates", within(updates, classified).count((*fleetv1.Updates).GetSecurity)},
		{"updates.checked", "when it last fetched its package lists", updates.instant((*fleetv1.Updates).GetListsTime)},
		{"reboot_required", "whether an update waits for a reboot", within(inv, func(i *inventory) *bool { return i.RebootRequired }).flag(deref)},
		{"services_failed", "failed services", within(sum, func(s *summary) *uint32 { return s.ServicesFailed }).count(deref)},
		{"firewall.name", "nftables, iptables, or the product on Windows", firewall.text((*fleetv1.Firewall).GetName)},
		{"firewall.enabled", "whether connections to unused ports are refused", firewall.flag((*fleetv1.Firewall).GetEnabled)},
		{"firewall.rules", "rules for incoming packets", firewall.count((*fleetv1.Firewall).GetRules)},
		{"antivirus.name", "virus scanner", scanner.text((*fleetv1.Antivirus).GetName)},
		{"antivirus.running", "whether the scanner's daemon runs", scanner.flag((*fleetv1.Antivirus).GetRunning)},
		{"antivirus.updated", "date of the scanner's signatures", scanner.instant((*fleetv1.Antivirus).GetSignaturesTime)},
		{"ips", "IP addresses of its interfaces", managed.list((*summary).GetIps)},
		{"macs", "MAC addresses of its interfaces", managed.list((*summary).GetMacs)},
		{"users", "who is logged in", managed.list((*summary).GetUsers)},
		{"os.support", "supported, ending (within a year), ended or unknown", sum.value("string", supportState(time.Now()))},
		{"os.support_ends", "last day on which the system gets security updates", sum.instant(supportEnd)},
	}
}

func supportState(now time.Time) func(*fleetv1.DeviceSummary) ref.Val {
	return func(s *fleetv1.DeviceSummary) ref.Val {
		if s.GetInventory().GetOs() == nil {
			return nil
		}
		return types.String(support.OfSummary(s).State(now))
	}
}

// supportEnd returns Unix milliseconds, or 0 where the end is unknown.
func supportEnd(s *fleetv1.DeviceSummary) int64 {
	return max(support.OfSummary(s).End.UnixMilli(), 0)
}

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

func timestamp(ms int64) ref.Val { return types.Timestamp{Time: time.UnixMilli(ms).UTC()} }

// branch is the map within root that holds path, and the key in it.
func branch(root map[string]any, path string) (map[string]any, string) {
	head, rest, nested := strings.Cut(path, ".")
	if !nested {
		return root, path
	}
	below, ok := root[head].(map[string]any)
	if !ok {
		below = map[string]any{}
		root[head] = below
	}
	return branch(below, rest)
}
