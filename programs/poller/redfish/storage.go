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

// readStorage reads the drives, volumes and controllers of a system. If a collection is linked but
// not there, the management controller cannot see them, which is no error.
func (v *visit) readStorage(ctx context.Context, system gjson.Result, s *section) {
	var drives []gjson.Result
	for _, property := range []string{"Storage", "SimpleStorage"} {
		page, err := v.follow(ctx, system.Get(property))
		if statusOf(err) == http.StatusNotFound {
			continue
		}
		subsystems, membersErr := v.members(ctx, page)
		s.recordErr(cmp.Or(err, membersErr))
		for _, subsystem := range subsystems {
			listed, err := v.followAll(ctx, subsystem.Get("Drives").Array())
			s.recordErr(err)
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
	p := s.part(server.Disk, cmp.Or(text(d, "PhysicalLocation.PartLocation.ServiceLabel", "Location"), nameOf(d)), d)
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
	if isPresent(d) {
		s.parts = append(s.parts, p)
	}
}

// optionalCollection reads a collection that a service may link without having it. It records other
// errors in s.
func (v *visit) optionalCollection(ctx context.Context, reference gjson.Result, s *section) []gjson.Result {
	page, err := v.follow(ctx, reference)
	if statusOf(err) == http.StatusNotFound {
		return nil
	}
	members, membersErr := v.members(ctx, page)
	s.recordErr(cmp.Or(err, membersErr))
	return members
}

// readSubsystem reads everything in a Storage resource except its drives.
func (v *visit) readSubsystem(ctx context.Context, subsystem gjson.Result, s *section) {
	for _, volume := range v.optionalCollection(ctx, subsystem.Get("Volumes"), s) {
		if text(volume, "VolumeType") != "RawDevice" || text(volume, "RAIDType") != "" { // Dell lists each bare drive as a volume too
			s.addIfRated(server.Array, nameOf(volume), volume, server.Disk)
		}
	}
	controllers := subsystem.Get("StorageControllers").Array()
	if len(controllers) == 0 {
		controllers = v.optionalCollection(ctx, subsystem.Get("Controllers"), s)
	}
	title := cmp.Or(nameOf(subsystem), "Storage")
	for _, controller := range controllers {
		s.addController(cmp.Or(text(controller, "Name", "Model"), title+" controller"), controller)
	}
	if battery := subsystem.Get("Oem.Dell.DellControllerBattery"); healthOf(text(battery, "PrimaryStatus")) != server.Unknown {
		s.parts = append(s.parts, server.Part{Kind: server.Battery, Name: title + " battery", Health: healthOf(text(battery, "PrimaryStatus"))})
	}
	s.addRedundancy(subsystem.Get("Redundancy"), "")
	rollup := s.part(server.System, "Storage "+nameOf(subsystem), subsystem)
	rollup.Covers = server.Disk
	s.rollups = append(s.rollups, rollup)
}

func (s *section) addController(title string, controller gjson.Result) {
	s.addIfRated(server.System, title, controller, "")
	s.addIfRated(server.System, title+" cache", controller.Get("CacheSummary"), "")
	if health := healthOf(text(controller, "CacheModuleStatus.Health")); health != server.Unknown { // a property of HPE's
		s.parts = append(s.parts, server.Part{Kind: server.System, Name: title + " cache", Health: health})
	}
}

// readSmartArrays reads HPE's RAID controllers, which iLO 4 and older firmware of iLO 5 list
// nowhere else. It returns their drives.
func (v *visit) readSmartArrays(ctx context.Context, system gjson.Result, s *section) (drives []gjson.Result) {
	storage, err := v.follow(ctx, system.Get("Oem.Hp*.Links.SmartStorage"))
	if statusOf(err) == http.StatusNotFound {
		return nil
	}
	controllers, membersErr := v.collection(ctx, storage.Get("Links.ArrayControllers"))
	s.recordErr(cmp.Or(err, membersErr))
	hasVolumes := slices.ContainsFunc(s.parts, func(p server.Part) bool { return p.Kind == server.Array })
	for _, controller := range controllers {
		listed, err := v.collection(ctx, controller.Get("Links.PhysicalDrives"))
		s.recordErr(err)
		drives = append(drives, listed...)
		title := cmp.Or(text(controller, "Location", "Model", "Id"), "Smart Array")
		s.addController("Controller "+title, controller)
		if hasVolumes { // newer firmware lists them in both places
			continue
		}
		for _, volume := range v.optionalCollection(ctx, controller.Get("Links.LogicalDrives"), s) {
			s.addIfRated(server.Array, title+" logical drive "+text(volume, "LogicalDriveNumber", "Id"), volume, server.Disk)
		}
	}
	return drives
}
