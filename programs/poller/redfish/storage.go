package redfish

import (
	"cmp"
	"context"
	"net/http"
	"slices"

	"github.com/tidwall/gjson"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/programs/poller/internal/server"
)

// readStorage reads the drives, volumes and controllers of a system. A collection that is linked
// but not found is no error: it means that the management controller cannot see the storage.
func (c *connection) readStorage(ctx context.Context, system gjson.Result, s *section) {
	var drives []gjson.Result
	// SimpleStorage is only a fallback for a system whose Storage lists no drives.
	for _, property := range []string{"Storage", "SimpleStorage"} {
		page, err := c.followLink(ctx, system.Get(property))
		if statusOf(err) == http.StatusNotFound {
			continue
		}

		subsystems, membersErr := c.readMembers(ctx, page)
		s.recordErr(cmp.Or(err, membersErr))
		for _, subsystem := range subsystems {
			subsystemDrives, err := c.followLinks(ctx, subsystem.Get("Drives").Array())
			s.recordErr(err)
			drives = slices.Concat(drives, subsystemDrives, subsystem.Get("Devices").Array())
			c.readStorageSubsystem(ctx, subsystem, s)
		}
		if len(drives) > 0 || s.err != nil {
			break
		}
	}

	// Add the drives of HPE's RAID controllers, unless they have been listed already.
	for _, d := range c.readSmartArrays(ctx, system, s) {
		serial := textAt(d, "SerialNumber")
		if serial == "" || !slices.ContainsFunc(drives, func(other gjson.Result) bool { return textAt(other, "SerialNumber") == serial }) {
			drives = append(drives, d)
		}
	}

	for _, d := range drives {
		s.addDrive(d)
	}
}

func (s *section) addDrive(d gjson.Result) {
	// Prefer the location to the name, since many makers give all drives the same name.
	p := s.newPart(server.Disk, cmp.Or(textAt(d, "PhysicalLocation.PartLocation.ServiceLabel", "Location"), nameOf(d)), d)
	p.Disk = &fleetv1.Disk{
		Model: textAt(d, "Model"), Serial: textAt(d, "SerialNumber"), SizeBytes: cmp.Or(amountAt(d, "CapacityBytes", 1), amountAt(d, "CapacityMiB", 1<<20)),
		Rotational: textAt(d, "MediaType") == "HDD",
	}
	if d.Get("FailurePredicted").Type == gjson.True {
		p.Health = max(p.Health, server.Warning)
		p.Detail = "its failure is predicted"
	} else if p.Health > server.OK && p.Detail == "" {
		p.Detail = "the management controller gives its health as " + p.Health.String()
	}

	if isPresent(d) {
		s.parts = append(s.parts, p)
	}
}

// readOptionalCollection reads a collection that may be linked without existing. It records any
// error but "not found" in s.
func (c *connection) readOptionalCollection(ctx context.Context, reference gjson.Result, s *section) []gjson.Result {
	page, err := c.followLink(ctx, reference)
	if statusOf(err) == http.StatusNotFound {
		return nil
	}
	members, membersErr := c.readMembers(ctx, page)
	s.recordErr(cmp.Or(err, membersErr))
	return members
}

// readStorageSubsystem reads everything in a Storage resource except its drives.
func (c *connection) readStorageSubsystem(ctx context.Context, subsystem gjson.Result, s *section) {
	for _, volume := range c.readOptionalCollection(ctx, subsystem.Get("Volumes"), s) {
		if textAt(volume, "VolumeType") != "RawDevice" || textAt(volume, "RAIDType") != "" { // Dell lists each bare drive as a volume too
			s.addIfHasStatus(server.Array, nameOf(volume), volume, server.Disk)
		}
	}

	controllers := subsystem.Get("StorageControllers").Array()
	if len(controllers) == 0 {
		controllers = c.readOptionalCollection(ctx, subsystem.Get("Controllers"), s)
	}
	title := cmp.Or(nameOf(subsystem), "Storage")
	for _, controller := range controllers {
		s.addController(cmp.Or(textAt(controller, "Name", "Model"), title+" controller"), controller)
	}

	if battery := subsystem.Get("Oem.Dell.DellControllerBattery"); parseHealth(textAt(battery, "PrimaryStatus")) != server.Unknown {
		s.parts = append(s.parts, server.Part{Kind: server.Battery, Name: title + " battery", Health: parseHealth(textAt(battery, "PrimaryStatus"))})
	}
	s.addRedundancy(subsystem.Get("Redundancy"), "")

	rollup := s.newPart(server.System, "Storage "+nameOf(subsystem), subsystem)
	rollup.MemberKind = server.Disk
	s.rollups = append(s.rollups, rollup)
}

func (s *section) addController(title string, controller gjson.Result) {
	s.addIfHasStatus(server.System, title, controller, "")
	s.addIfHasStatus(server.System, title+" cache", controller.Get("CacheSummary"), "")
	// HPE has a property of its own for the cache.
	if health := parseHealth(textAt(controller, "CacheModuleStatus.Health")); health != server.Unknown {
		s.parts = append(s.parts, server.Part{Kind: server.System, Name: title + " cache", Health: health})
	}
}

// readSmartArrays reads HPE's RAID controllers, which iLO 4 and older firmware of iLO 5 list only
// under SmartStorage. It returns their drives.
func (c *connection) readSmartArrays(ctx context.Context, system gjson.Result, s *section) (drives []gjson.Result) {
	storage, err := c.followLink(ctx, system.Get("Oem.Hp*.Links.SmartStorage"))
	if statusOf(err) == http.StatusNotFound {
		return nil
	}
	controllers, membersErr := c.readCollection(ctx, storage.Get("Links.ArrayControllers"))
	s.recordErr(cmp.Or(err, membersErr))

	hasVolumes := slices.ContainsFunc(s.parts, func(p server.Part) bool { return p.Kind == server.Array })
	for _, controller := range controllers {
		controllerDrives, err := c.readCollection(ctx, controller.Get("Links.PhysicalDrives"))
		s.recordErr(err)
		drives = append(drives, controllerDrives...)

		title := cmp.Or(textAt(controller, "Location", "Model", "Id"), "Smart Array")
		s.addController("Controller "+title, controller)
		if hasVolumes { // newer firmware lists the volumes under Storage too
			continue
		}
		for _, volume := range c.readOptionalCollection(ctx, controller.Get("Links.LogicalDrives"), s) {
			s.addIfHasStatus(server.Array, title+" logical drive "+textAt(volume, "LogicalDriveNumber", "Id"), volume, server.Disk)
		}
	}
	return drives
}
