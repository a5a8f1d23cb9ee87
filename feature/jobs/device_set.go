package jobs

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/api/warren/fleet/v1/fleetv1connect"
	jobv1 "warren/api/warren/job/v1"
	"warren/fleet"
	"warren/fleet/job"
	"warren/fleet/search"
	"warren/mesh/identity"
	"warren/node/fault"
)

const (
	// maxDirectDevices is how many devices of device sets a direct job should have at most, since
	// this machine opens a stream for each of them.
	maxDirectDevices = 64
	// firmwareUpdateTimeout is long enough for a sensor that wakes once a day.
	firmwareUpdateTimeout = 26 * time.Hour
)

// deviceSetSources maps the ID of a source to the verified source. It holds the sources that the
// caller may read and that yield a device set: the sensors or virtual machines behind one broker or
// account.
type deviceSetSources map[string]job.Agentless

func deviceSetSourcesAmong(all []job.Agentless) deviceSetSources {
	out := deviceSetSources{}
	for _, s := range all {
		if s.HasDeviceSet {
			out[fleet.SourceOf(s.Record.GetId())] = s
		}
	}
	return out
}

// deviceTarget returns the target for the device with the given ID and name. known is false unless
// both the ID and the name fit one of the sources.
//
// A controller can forge a record, so all other fields come from the signed source, and the poller
// checks that the name belongs to the device.
func (sources deviceSetSources) deviceTarget(id, name string) (d job.Agentless, known bool) {
	d, known = sources[fleet.SourceOf(id)]
	source := d.Record
	d.HasDeviceSet = false
	d.Record = &fleetv1.DeviceRecord{
		Id: id, Name: name, Role: source.GetRole(), Tags: source.GetTags(), Site: source.GetSite(), Customer: source.GetCustomer(), Agentless: source.GetAgentless(),
	}
	return d, known && id != source.GetId() && strings.HasSuffix(name, "."+source.GetName())
}

// idByName returns the ID of the source that a word names, or "" if there is none.
func (sources deviceSetSources) idByName(word string) string {
	for id, s := range sources {
		if strings.EqualFold(s.Record.GetName(), word) || s.Record.GetId() == word {
			return id
		}
	}
	return ""
}

// verifiedTargets turns the devices that a controller has found for a selector into targets, in the
// order of the roll-out. It fails if a device does not fit its signed source, or does not fit the
// words of the selector. saved maps the names of saved searches to their queries. version is the
// firmware that the job installs, if any.
func (sources deviceSetSources) verifiedTargets(found []search.Device, words []string, saved map[string]string, version string) ([]job.Agentless, error) {
	names := map[string]bool{}
	var groups []func(*fleetv1.DeviceRecord) bool
	hasExpression := false // only the controller can evaluate an expression
	for _, word := range words {
		word = strings.TrimSpace(word)
		names[strings.ToLower(word)] = true
		if inGroup := search.GroupMatcher(word); inGroup != nil {
			groups = append(groups, inGroup)
		}
		if search.IsExpression(word) || saved[word] != "" {
			hasExpression = true
		}
	}

	slices.SortStableFunc(found, func(a, b search.Device) int { return cmp.Compare(rolloutRank(a, version), rolloutRank(b, version)) })
	targets := make([]job.Agentless, len(found))
	for i, claimed := range found {
		d, known := sources.deviceTarget(claimed.Record.GetId(), claimed.Record.GetName())
		r := d.Record
		deviceNamed := names[r.GetName()] || names[r.GetId()]
		sourceNamed := names[r.GetAgentless().GetSource()] || names[sources[fleet.SourceOf(r.GetId())].Record.GetId()]
		inNamedGroup := slices.ContainsFunc(groups, func(inGroup func(*fleetv1.DeviceRecord) bool) bool { return inGroup(r) })
		selected := hasExpression || deviceNamed || sourceNamed || inNamedGroup
		if !known || !selected {
			return nil, fault.New(fault.Conflict, "a controller has selected %.80q, which does not fit the selector and its signed source", r.GetName()).
				Try("again in a moment, then warren audit verify").Says(fault.ControllerWrong)
		}

		d.Inventory = claimed.Summary.GetInventory()
		targets[i] = d
	}
	return targets, nil
}

// rolloutRank orders the devices of a roll-out, the lowest first. Devices that are online and
// report most often come first, since they make the quickest canaries. Devices that already have
// the firmware version come last, since they would pass as canaries without trying the update.
func rolloutRank(d search.Device, version string) int64 {
	switch {
	case version != "" && d.Summary.GetInventory().GetHardware().GetFirmware() == version:
		return 2 << 32
	case !d.Record.GetOnline():
		return 1 << 32
	}
	return int64(d.Summary.GetInventory().GetSensor().GetSilentAfter()) // seconds, below 1 << 32
}

// showSourceNames makes the words of a scope readable, in place. It replaces the ID of a source by
// the source's signed name, and appends that name to the ID of a device.
func (js *Jobs) showSourceNames(ctx context.Context, words []string) {
	all, _ := js.polledTargets(ctx, js.devices.Finder(ctx)) // after an error the IDs stay as they are
	sources := deviceSetSourcesAmong(all)
	for i, word := range words {
		if s, known := sources[word]; known {
			words[i] = s.Record.GetName()
		} else if s, known := sources[fleet.SourceOf(word)]; known {
			words[i] += " (of " + s.Record.GetName() + ")"
		}
	}
}

// needsStop reports whether an action is a resize that has to stop the virtual machine with the
// inventory inv. Only a container can shrink while it runs.
func needsStop(a *jobv1.Action, inv *fleetv1.Inventory) bool {
	isLowered := func(option string, current uint64) bool {
		n, err := strconv.ParseUint(a.GetOptions()[option], 10, 64)
		return err == nil && n < current
	}

	vm := inv.GetVm()
	hw := inv.GetHardware()
	shrinks := isLowered("cpus", uint64(hw.GetCores())) || isLowered("memory", hw.GetMemoryBytes()>>20)
	canShrinkNow := vm.GetState() == "stopped" || strings.HasSuffix(hw.GetModel(), "container")
	stopsToResize := vm.GetResizeStops() || shrinks && !canShrinkNow
	return a.GetName() == job.VMResize && stopsToResize
}

// firmwareVersionOf returns the firmware version that work installs; empty for other work.
func firmwareVersionOf(w *jobv1.Work) string {
	if a := w.GetAction(); a.GetName() == job.SensorUpdate {
		return strings.Join(a.GetArgs(), "")
	}
	return ""
}

func classFilter(class string) string { return fmt.Sprintf("device.class == %q", class) }

// devicesInScope returns the sensors or virtual machines that the scope of a standing job covers,
// each with its present poller. It implements dispatch.Config.Devices.
func (js *Jobs) devicesInScope(ctx context.Context, catalog fleetv1connect.CatalogServiceClient, w *jobv1.Work, scope *jobv1.Scope) ([]*jobv1.Polled, error) {
	filter := classFilter(job.ClassOf(w))
	if scope.GetFilter() != "" {
		filter += " && (" + scope.GetFilter() + "\n)" // the filter may end in a comment
	}

	records, err := js.devices.DeviceSetRecords(ctx, catalog, filter)
	// Devices that have the version already come last, as in rolloutRank.
	if version := firmwareVersionOf(w); err == nil && version != "" {
		var current []*fleetv1.DeviceRecord
		current, err = js.devices.DeviceSetRecords(ctx, catalog, fmt.Sprintf("%s && device.firmware == %q", filter, version))
		upToDate := make(map[string]bool, len(current))
		for _, r := range current {
			upToDate[r.GetId()] = true
		}
		records = append(slices.DeleteFunc(records, func(r *fleetv1.DeviceRecord) bool { return upToDate[r.GetId()] }), current...)
	}

	log := js.machine.Trust()
	pollers := map[string][]byte{} // maps a poller's name to its NodeID
	var out []*jobv1.Polled
	for _, r := range records {
		if !job.Covers(scope, r.GetId(), r.GetTags(), r.GetSite(), r.GetCustomer()) {
			continue
		}

		name := r.GetAgentless().GetPoller()
		// A poller that the trust log does not know gets the zero ID.
		if pollers[name] == nil {
			var id identity.NodeID
			if d, ok := log.DeviceByName(name); ok {
				id = d.ID
			}
			pollers[name] = id[:]
		}
		out = append(out, &jobv1.Polled{Device: r.GetId(), Name: r.GetName(), Poller: pollers[name]})
	}
	return out, err
}

// withDeviceSetDefaults adds defaults to the terms of a stored job for sensors or virtual machines.
// A firmware update waits for sensors that sleep. Both an update and a roll-out wait for a poller
// that is offline.
func withDeviceSetDefaults(given *jobv1.Terms, w *jobv1.Work) *jobv1.Terms {
	isUpdate := w.GetAction().GetName() == job.SensorUpdate
	if !job.OnlyPolled(w) || !isUpdate && given.GetRollout() == nil {
		return given
	}

	t := &jobv1.Terms{Schedule: &jobv1.Schedule{WhenOnline: true}}
	if isUpdate {
		t.TimeoutSeconds = uint32(firmwareUpdateTimeout / time.Second)
	}
	proto.Merge(t, given)
	return t
}

// shouldBeStored reports whether the job is better left to the controllers than run from this machine,
// because it has too many devices or lasts too long.
func (d *jobDraft) shouldBeStored() bool {
	inDeviceSets := 0
	for _, p := range d.Polled {
		if job.InDeviceSet(p) {
			inDeviceSets++
		}
	}

	lastsLong := d.Work.GetAction().GetName() == job.SensorUpdate || d.Manifest.GetTerms().GetRollout() != nil || d.preview.GetNeedsApproval()
	return inDeviceSets > maxDirectDevices || job.OnlyPolled(d.Work) && lastsLong
}
