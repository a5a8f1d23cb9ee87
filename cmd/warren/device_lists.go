package main

import (
	"fmt"
	"slices"
	"strings"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/node/fault"
)

// deviceList is a table that a flag of "device" prints.
type deviceList struct {
	flag, help, heading string
	rows                func(description) [][]string
	wanted              bool
}

// inventoryList is the table of one of the inventory's lists.
func inventoryList[T any](flag, help, heading string, list func(*fleetv1.Inventory) []T, row func(T) []string) deviceList {
	return deviceList{flag: flag, help: help, heading: heading, rows: func(d description) (rows [][]string) {
		for _, entry := range list(d.GetInventory()) {
			rows = append(rows, row(entry))
		}
		return rows
	}}
}

func deviceLists() []deviceList {
	type inventory = fleetv1.Inventory
	updates := func(i *inventory) []*fleetv1.PendingUpdate { return i.GetUpdates().GetPackages() }
	modules := func(i *inventory) []*fleetv1.MemoryModule { return i.GetHardware().GetMemoryModules() }
	findings := func(i *inventory) []*fleetv1.VirusFinding { return i.GetAntivirus().GetFindings() }
	return append([]deviceList{
		inventoryList("packages", "installed packages", "PACKAGE VERSION", (*inventory).GetPackages, func(p *fleetv1.InstalledPackage) []string {
			return []string{p.GetName(), p.GetVersion()}
		}),
		inventoryList("updates", "pending updates", "PACKAGE INSTALLED AVAILABLE SECURITY", updates, func(u *fleetv1.PendingUpdate) []string {
			return []string{u.GetName(), u.GetInstalled(), u.GetAvailable(), onlyIf(u.GetSecurity(), "yes")}
		}),
		inventoryList("services", "services", "SERVICE STATE", (*inventory).GetServices, func(s *fleetv1.SystemService) []string {
			return []string{s.GetName(), s.GetState()}
		}),
		inventoryList("listeners", "listening ports", "PROTOCOL ADDRESS PORT PROGRAM", (*inventory).GetListeners, func(l *fleetv1.Listener) []string {
			return []string{l.GetProtocol(), l.GetAddress(), fmt.Sprint(l.GetPort()), l.GetProgram()}
		}),
		inventoryList("accounts", "accounts", "ACCOUNT UID ADMIN SHELL", (*inventory).GetAccounts, func(u *fleetv1.Account) []string {
			return []string{u.GetName(), fmt.Sprint(u.GetUid()), onlyIf(u.GetAdmin(), "yes"), u.GetShell()}
		}),
		inventoryList("logins", "open logins", "USER TERMINAL FROM SINCE", (*inventory).GetLogins, func(l *fleetv1.Login) []string {
			return []string{l.GetUser(), l.GetTerminal(), l.GetFrom(), clock(millis(l.GetSince()))}
		}),
		inventoryList("disks", "disks", "DISK MODEL SERIAL SIZE HEALTH", (*inventory).GetDisks, func(d *fleetv1.Disk) []string {
			return []string{d.GetName(), d.GetModel(), d.GetSerial(), size(d.GetSizeBytes()), commas(d.GetHealth(), d.GetHealthDetail())}
		}),
		inventoryList("filesystems", "file systems", "MOUNT DEVICE TYPE SIZE FREE", (*inventory).GetFilesystems, func(f *fleetv1.Filesystem) []string {
			return []string{f.GetMount(), f.GetDevice(), f.GetType(), size(f.GetSizeBytes()), size(f.GetFreeBytes())}
		}),
		inventoryList("memory", "memory modules", "SLOT SIZE TYPE VENDOR PART", modules, func(m *fleetv1.MemoryModule) []string {
			return []string{m.GetSlot(), size(m.GetSizeBytes()), m.GetType(), m.GetVendor(), m.GetPart()}
		}),
		inventoryList("interfaces", "network interfaces", "INTERFACE MAC UP ADDRESSES", (*inventory).GetInterfaces, func(n *fleetv1.NetworkInterface) []string {
			return []string{n.GetName(), n.GetMac(), onlyIf(n.GetUp(), "yes"), strings.Join(n.GetAddresses(), ", ")}
		}),
		inventoryList("antivirus", "virus findings", "FOUND SIGNATURE FILE", findings, func(f *fleetv1.VirusFinding) []string {
			return []string{clock(millis(f.GetTime())), f.GetSignature(), f.GetPath()}
		}),
		inventoryList("event-log", "errors or warnings in the Windows event log", "LAST LEVEL LOG SOURCE ID COUNT MESSAGE", (*inventory).GetEventLog, func(e *fleetv1.LoggedEvent) []string {
			return []string{clock(millis(e.GetTime())), e.GetLevel(), e.GetLog(), e.GetSource(), fmt.Sprint(e.GetId()), fmt.Sprint(e.GetCount()), e.GetMessage()}
		}),
		inventoryList("unread", "sections that could not be read", "SECTION CAUSE REASON", (*inventory).GetUnread, func(u *fleetv1.UnreadSection) []string {
			return []string{u.GetSection(), u.GetCause(), u.GetReason()}
		}),
		{flag: "events", help: "changes", heading: "TIME CHANGE", rows: func(d description) (rows [][]string) {
			for _, e := range d.events.GetEvents() {
				rows = append(rows, eventRows(e.GetEvent(), clock(millis(e.GetTime())))...)
			}
			return rows
		}},
	}, equipmentLists()...)
}

func (a *app) printDeviceLists(d description, lists []deviceList) error {
	r := d.GetHit().GetRecord()
	needsInventory := d.events == nil || len(lists) > 1 || lists[0].flag != "events"
	if why := d.missing(); why != nil && needsInventory {
		return fmt.Errorf("inventory of %s: %w", r.GetName(), why)
	}
	if r.GetOwnership() == "byod" {
		return fault.New(fault.Denied, "%s is a private machine, and those report no %s", r.GetName(), lists[0].help).Try("warren device %s", r.GetName())
	}
	gap := ""
	unread := d.GetInventory().GetUnread()
	for _, l := range lists {
		rows := l.rows(d)
		// A flag is the name of its section, or the start of it.
		section := strings.ReplaceAll(l.flag, "-", "_")
		if i := slices.IndexFunc(unread, func(u *fleetv1.UnreadSection) bool { return strings.HasPrefix(u.GetSection(), section) }); i >= 0 {
			a.say("The list of %s is missing or incomplete: %s.", l.help, printable(unread[i].GetReason()))
		} else if section == "event_log" && !d.windows() {
			a.say("%s does not run Windows, and so has no event log.", r.GetName())
		} else if len(rows) == 0 {
			a.say("%s has reported no %s.", r.GetName(), l.help)
		}
		if len(rows) == 0 {
			continue
		}
		fmt.Fprint(a.out, gap)
		gap = "\n"
		if err := a.table(strings.Fields(l.heading), dashed(rows)); err != nil {
			return err
		}
	}
	return nil
}
