package redfish

import (
	"cmp"
	"context"
	"net/http"
	"slices"

	"github.com/tidwall/gjson"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet/poller/internal/server"
)

// readStorage reads the drives, volumes and controllers of a system. A collection that is linked
// but not there means that the management controller does not see them.
func (v *visit) readStorage(ctx context.Context, system gjson.Result, s *section) {
	var drives []gjson.Result
	for _, property := range []string{"Storage", "SimpleStorage"} {
		page, err := v.follow(ctx, system.Get(property))
		if statusOf(err) == http.StatusNotFound {
			continue
		}
		subsystems, unread := v.members(ctx, page)
		s.note(cmp.Or(err, unread))
		for _, subsystem := range subsystems {
			listed, err := v.each(ctx, subsystem.Get("Drives").Array())
			s.note(err)
			drives = slices.Concat(drives, listed, subsystem.Get("Devices").Array())
			v.readSubsystem(ctx, subsystem, s)
		}
		if len(drives) > 0 || s.err != nil {
			break
		}
	}
	for _, d := range v.readSmartArrays(ctx, system, s) {
		serial := text(d, "SerialNumber")
		if serial == "" || !slices.ContainsFunc(drives, func(other gjson.Result) bool { return text(other, "SerialNumber") == serial }) {
			drives = append(drives, d)
		}
	}
	for _, d := range drives {
		s.addDrive(d)
	}
}

func (s *section) addDrive(d gjson.Result) {
	// Many makers give all drives the same name.
	p := s.part(server.Disk, cmp.Or(text(d, "PhysicalLocation.PartLocation.ServiceLabel", "Location"), name(d)), d)
	p.Disk = &fleetv1.Disk{
		Model: text(d, "Model"), Serial: text(d, "SerialNumber"), SizeBytes: cmp.Or(amount(d, "CapacityBytes", 1), amount(d, "CapacityMiB", 1<<20)),
		Rotational: text(d, "MediaType") == "HDD",
	}
	if d.Get("FailurePredicted").Type == gjson.True {
		p.Health = max(p.Health, server.Warning)
		p.Detail = "its failure is predicted"
	} else if p.Health > server.OK && p.Detail == "" {
		p.Detail = "the management controller gives its health as " + p.Health.String()
	}
	if present(d) {
		s.parts = append(s.parts, p)
	}
}

// optional reads a collection that a service may link without having it.
func (v *visit) optional(ctx context.Context, reference gjson.Result, s *section) []gjson.Result {
	page, err := v.follow(ctx, reference)
	if statusOf(err) == http.StatusNotFound {
		return nil
	}
	members, unread := v.members(ctx, page)
	s.note(cmp.Or(err, unread))
	return members
}

// readSubsystem reads all of a Storage resource but its drives.
func (v *visit) readSubsystem(ctx context.Context, subsystem gjson.Result, s *section) {
	for _, volume := range v.optional(ctx, subsystem.Get("Volumes"), s) {
		if text(volume, "VolumeType") != "RawDevice" || text(volume, "RAIDType") != "" { // Dell lists each bare drive as a volume too
			s.addRated(server.Array, name(volume), volume, server.Disk)
		}
	}
	controllers := subsystem.Get("StorageControllers").Array()
	if len(controllers) == 0 {
		controllers = v.optional(ctx, subsystem.Get("Controllers"), s)
	}
	title := cmp.Or(name(subsystem), "Storage")
	for _, controller := range controllers {
		s.addController(cmp.Or(text(controller, "Name", "Model"), title+" controller"), controller)
	}
	if battery := subsystem.Get("Oem.Dell.DellControllerBattery"); healthOf(text(battery, "PrimaryStatus")) != server.Unknown {
		s.parts = append(s.parts, server.Part{Kind: server.Battery, Name: title + " battery", Health: healthOf(text(battery, "PrimaryStatus"))})
	}
	s.addRedundancy(subsystem.Get("Redundancy"), "")
	rollup := s.part(server.System, "Storage "+name(subsystem), subsystem)
	rollup.Covers = server.Disk
	s.rollups = append(s.rollups, rollup)
}

func (s *section) addController(title string, controller gjson.Result) {
	s.addRated(server.System, title, controller, "")
	s.addRated(server.System, title+" cache", controller.Get("CacheSummary"), "")
	if health := healthOf(text(controller, "CacheModuleStatus.Health")); health != server.Unknown { // HPE's
		s.parts = append(s.parts, server.Part{Kind: server.System, Name: title + " cache", Health: health})
	}
}

// readSmartArrays reads HPE's RAID controllers, which iLO 4 and older firmware of iLO 5 list
// nowhere else, and gives their drives.
func (v *visit) readSmartArrays(ctx context.Context, system gjson.Result, s *section) (drives []gjson.Result) {
	storage, err := v.follow(ctx, system.Get("Oem.Hp*.Links.SmartStorage"))
	if statusOf(err) == http.StatusNotFound {
		return nil
	}
	controllers, unread := v.collection(ctx, storage.Get("Links.ArrayControllers"))
	s.note(cmp.Or(err, unread))
	hasVolumes := slices.ContainsFunc(s.parts, func(p server.Part) bool { return p.Kind == server.Array })
	for _, controller := range controllers {
		listed, err := v.collection(ctx, controller.Get("Links.PhysicalDrives"))
		s.note(err)
		drives = append(drives, listed...)
		title := cmp.Or(text(controller, "Location", "Model", "Id"), "Smart Array")
		s.addController("Controller "+title, controller)
		if hasVolumes { // newer firmware lists them in both places
			continue
		}
		for _, volume := range v.optional(ctx, controller.Get("Links.LogicalDrives"), s) {
			s.addRated(server.Array, title+" logical drive "+text(volume, "LogicalDriveNumber", "Id"), volume, server.Disk)
		}
	}
	return drives
}
