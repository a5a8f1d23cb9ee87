package search

import (
	"slices"
	"strings"
	"time"

	"cel.dev/cel-go/common/types"
	"cel.dev/cel-go/common/types/ref"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	fleetv1 "warren/api/warren/fleet/v1"
)

// listFields returns the fields that are read from the lists of a whole inventory.
func listFields() []field {
	type inventory = fleetv1.Inventory
	return []field{
		{"packages", "version of each installed package, by name", accessor{"map", Packages, packageVersions}},
		{"services", "state of each service, by name", accessor{"map", Lists, serviceStates}},
		objectListField("listeners", "listening ports", "listeners", (*inventory).GetListeners),
		objectListField("accounts", "accounts", "accounts", (*inventory).GetAccounts),
		objectListField("logins", "open logins", "logins", (*inventory).GetLogins),
		objectListField("disks", "physical disks", "disks", (*inventory).GetDisks),
		objectListField("filesystems", "file systems", "filesystems", (*inventory).GetFilesystems),
		objectListField("interfaces", "network interfaces", "interfaces", (*inventory).GetInterfaces),
		objectListField("memory.modules", "memory modules", "memory_modules", func(i *inventory) []*fleetv1.MemoryModule { return i.GetHardware().GetMemoryModules() }),
		objectListField("updates.packages", "pending updates", "updates", func(i *inventory) []*fleetv1.PendingUpdate { return i.GetUpdates().GetPackages() }),
		objectListField("antivirus.findings", "viruses found", "antivirus", func(i *inventory) []*fleetv1.VirusFinding { return i.GetAntivirus().GetFindings() }),
		objectListField("certificates", "watched certificates", "certificates", (*inventory).GetCertificates),
		objectListField("backups", "watched backups", "backups", (*inventory).GetBackups),
		onlyOnWindows(objectListField("event_log", "recent errors and warnings of Windows", "event_log", (*inventory).GetEventLog)),
		objectListField("unread", "what the machine could not read", "", (*inventory).GetUnread),
	}
}

// onlyOnWindows returns a copy of f that is unknown on systems other than Windows.
func onlyOnWindows(f field) field {
	get := f.get
	f.get = func(d *Device) ref.Val {
		if d.Inventory.GetOs().GetName() != "windows" {
			return nil
		}
		return get(d)
	}
	return f
}

// hasLists reports whether inv includes lists. A private machine's inventory does not, so its lists
// are unknown rather than empty.
func hasLists(inv *fleetv1.Inventory) bool {
	return inv != nil && inv.GetSharing() == fleetv1.Sharing_SHARING_UNSPECIFIED
}

// IsListKnown reports whether a list in a whole inventory can be relied on, given the name of its
// section and its length. An empty list may be empty only because the section could not be read, or
// because the device has no agent to read it. section is "" for a list that does not depend on an
// agent.
func IsListKnown(inv *fleetv1.Inventory, section string, length int) bool {
	isThisSection := func(u *fleetv1.UnreadSection) bool { return u.GetSection() == section }
	// An empty list is trusted only if the machine reports lists, has an agent or needs none for
	// this list, and could read the section. Only a device without an agent has a class in its
	// inventory.
	return length > 0 || hasLists(inv) && (inv.GetClass() == "" || section == "") && !slices.ContainsFunc(inv.GetUnread(), isThisSection)
}

func packageVersions(d *Device) ref.Val {
	list := d.Inventory.GetPackages()
	if len(list) == 0 { // Packages are sent apart from the inventory, and may not have arrived yet.
		return nil
	}

	out := make(map[string]string, len(list))
	for _, p := range list {
		out[p.GetName()] = p.GetVersion()
		// A Mac's application is also found by its untranslated name.
		if bundle := p.GetBundle(); bundle != "" && out[bundle] == "" {
			out[bundle] = p.GetVersion()
		}
	}
	return types.NewStringStringMap(types.DefaultTypeAdapter, out)
}

func serviceStates(d *Device) ref.Val {
	list := d.Inventory.GetServices()
	if !IsListKnown(d.Inventory, "services", len(list)) {
		return nil
	}

	out := make(map[string]string, len(list))
	for _, s := range list {
		out[s.GetName()] = s.GetState()
	}
	return types.NewStringStringMap(types.DefaultTypeAdapter, out)
}

// objectListField returns a field that is a list of objects. Each object is one of the messages
// that get returns, with the message's field names as its keys. section is passed to IsListKnown.
func objectListField[M proto.Message](path, help, section string, get func(*fleetv1.Inventory) []M) field {
	var none M
	schema := none.ProtoReflect().Descriptor().Fields()
	keys := make([]string, schema.Len())
	for i := range keys {
		keys[i] = string(schema.Get(i).Name())
	}

	return field{path, help + ": " + strings.Join(keys, ", "), accessor{"objects", Lists, func(d *Device) ref.Val {
		list := get(d.Inventory)
		if !IsListKnown(d.Inventory, section, len(list)) {
			return nil
		}

		out := make([]map[string]any, len(list))
		for n, entry := range list {
			out[n] = make(map[string]any, len(keys))
			for i, key := range keys {
				if f := schema.Get(i); f.HasPresence() && !entry.ProtoReflect().Has(f) {
					out[n][key] = types.NewUnknown(0, nil)
				} else {
					out[n][key] = nativeValue(entry.ProtoReflect().Get(f))
				}
			}
		}
		return types.NewDynamicList(types.DefaultTypeAdapter, out)
	}}}
}

// nativeValue converts a field of a message to a Go value that CEL accepts. It relies on two
// properties of the inventory's schema: only times are signed integers, and the lists within an
// object hold strings.
func nativeValue(v protoreflect.Value) any {
	switch x := v.Interface().(type) {
	case uint32, uint64:
		return int64(v.Uint())
	case int64:
		return time.UnixMilli(x).UTC()
	case protoreflect.List:
		out := make([]string, x.Len())
		for i := range out {
			out[i] = x.Get(i).String()
		}
		return out
	default:
		return x
	}
}
