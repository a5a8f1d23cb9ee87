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

func listFields() []field {
	type inventory = fleetv1.Inventory
	return []field{
		{"packages", "version of each installed package, by name", value{"map", Packages, packages}},
		{"services", "state of each service, by name", value{"map", Lists, services}},
		objects("listeners", "listening ports", "listeners", (*inventory).GetListeners),
		objects("accounts", "accounts", "accounts", (*inventory).GetAccounts),
		objects("logins", "open logins", "logins", (*inventory).GetLogins),
		objects("disks", "physical disks", "disks", (*inventory).GetDisks),
		objects("filesystems", "file systems", "filesystems", (*inventory).GetFilesystems),
		objects("interfaces", "network interfaces", "interfaces", (*inventory).GetInterfaces),
		objects("memory.modules", "memory modules", "memory_modules", func(i *inventory) []*fleetv1.MemoryModule { return i.GetHardware().GetMemoryModules() }),
		objects("updates.packages", "pending updates", "updates", func(i *inventory) []*fleetv1.PendingUpdate { return i.GetUpdates().GetPackages() }),
		objects("antivirus.findings", "viruses found", "antivirus", func(i *inventory) []*fleetv1.VirusFinding { return i.GetAntivirus().GetFindings() }),
		objects("certificates", "watched certificates", "certificates", (*inventory).GetCertificates),
		objects("backups", "watched backups", "backups", (*inventory).GetBackups),
		onWindows(objects("event_log", "recent errors and warnings of Windows", "event_log", (*inventory).GetEventLog)),
		objects("unread", "what the machine could not read", "", (*inventory).GetUnread),
	}
}

// onWindows makes f unknown on other systems.
func onWindows(f field) field {
	get := f.get
	f.get = func(d *Device) ref.Val {
		if d.Inventory.GetOs().GetName() != "windows" {
			return nil
		}
		return get(d)
	}
	return f
}

// hasLists is false for a private machine, whose lists are unknown and not empty.
func hasLists(inv *fleetv1.Inventory) bool {
	return inv != nil && inv.GetSharing() == fleetv1.Sharing_SHARING_UNSPECIFIED
}

// Known reports whether a section of a whole inventory, which has so many entries,
// says anything: an empty one may be empty because it could not be read, or because no
// agent runs there to read it.
func Known(inv *fleetv1.Inventory, section string, entries int) bool {
	unread := func(u *fleetv1.UnreadSection) bool { return u.GetSection() == section }
	return entries > 0 || hasLists(inv) && (inv.GetClass() == "" || section == "") && !slices.ContainsFunc(inv.GetUnread(), unread)
}

func packages(d *Device) ref.Val {
	list := d.Inventory.GetPackages()
	if len(list) == 0 { // they travel apart from the inventory, and may not be here yet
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

func services(d *Device) ref.Val {
	list := d.Inventory.GetServices()
	if !Known(d.Inventory, "services", len(list)) {
		return nil
	}
	out := make(map[string]string, len(list))
	for _, s := range list {
		out[s.GetName()] = s.GetState()
	}
	return types.NewStringStringMap(types.DefaultTypeAdapter, out)
}

// objects is a list whose entries have the keys of their schema.
func objects[M proto.Message](path, help, section string, get func(*fleetv1.Inventory) []M) field {
	var none M
	schema := none.ProtoReflect().Descriptor().Fields()
	keys := make([]string, schema.Len())
	for i := range keys {
		keys[i] = string(schema.Get(i).Name())
	}
	return field{path, help + ": " + strings.Join(keys, ", "), value{"objects", Lists, func(d *Device) ref.Val {
		list := get(d.Inventory)
		if !Known(d.Inventory, section, len(list)) {
			return nil
		}
		out := make([]map[string]any, len(list))
		for n, entry := range list {
			out[n] = make(map[string]any, len(keys))
			for i, key := range keys {
				if f := schema.Get(i); f.HasPresence() && !entry.ProtoReflect().Has(f) {
					out[n][key] = types.NewUnknown(0, nil)
				} else {
					out[n][key] = scalar(entry.ProtoReflect().Get(f))
				}
			}
		}
		return types.NewDynamicList(types.DefaultTypeAdapter, out)
	}}}
}

// scalar relies on the inventory's schema: only times are signed, and the lists
// within an entry hold strings.
func scalar(v protoreflect.Value) any {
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
