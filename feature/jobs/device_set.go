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
	// maxDirectDevices is how many devices of device sets a job should have if it is run directly
	// from this machine, which opens a stream for each device.
	maxDirectDevices = 64
	// updateTimeout outlasts a sensor that wakes once a day.
	updateTimeout = 26 * time.Hour
)

// deviceSetSources are the verified sources with a device set that the caller may read, by the
// source's ID.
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

// target describes the device with an ID and a name. A controller can forge a record, so everything
// else comes from the signed source, and the poller checks that the name is the device's. known is
// false unless both the ID and the name fit one of the sources.
func (sources deviceSetSources) target(id, name string) (d job.Agentless, known bool) {
	d, known = sources[fleet.SourceOf(id)]
	source := d.Record
	d.HasDeviceSet = false
	d.Record = &fleetv1.DeviceRecord{
		Id: id, Name: name, Role: source.GetRole(), Tags: source.GetTags(), Site: source.GetSite(), Customer: source.GetCustomer(), Agentless: source.GetAgentless(),
	}
	return d, known && id != source.GetId() && strings.HasSuffix(name, "."+source.GetName())
}

// idByName returns the ID of the source that a word names; empty if there is none.
func (sources deviceSetSources) idByName(word string) string {
	for id, s := range sources {
		if strings.EqualFold(s.Record.GetName(), word) || s.Record.GetId() == word {
			return id
		}
	}
	return ""
}

// verifiedTargets turns the devices that a controller has found for a selector into targets, in the
// order of the roll-out. It refuses a device that fits neither its signed source nor the words of
// the selector. version is the firmware that the job installs, if any.
func (sources deviceSetSources) verifiedTargets(found []search.Device, words []string, saved map[string]string, version string) ([]job.Agentless, error) {
	names := map[string]bool{}
	var groups []func(*fleetv1.DeviceRecord) bool
	hasExpression := false // which only the controller can evaluate
	for _, word := range words {
		word = strings.TrimSpace(word)
		names[strings.ToLower(word)] = true
		if inGroup := search.Group(word); inGroup != nil {
			groups = append(groups, inGroup)
		}
		if search.IsExpression(word) || saved[word] != "" {
			hasExpression = true
		}
	}
	slices.SortStableFunc(found, func(a, b search.Device) int { return cmp.Compare(rolloutRank(a, version), rolloutRank(b, version)) })
	targets := make([]job.Agentless, len(found))
	for i, claimed := range found {
		d, known := sources.target(claimed.Record.GetId(), claimed.Record.GetName())
		r := d.Record
		deviceNamed := names[r.GetName()] || names[r.GetId()]
		sourceNamed := names[r.GetAgentless().GetSource()] || names[sources[fleet.SourceOf(r.GetId())].Record.GetId()]
		inNamedGroup := slices.ContainsFunc(groups, func(inGroup func(*fleetv1.DeviceRecord) bool) bool { return inGroup(r) })
		selected := hasExpression || deviceNamed || sourceNamed || inNamedGroup
		if !known || !selected {
			return nil, fault.New(fault.Conflict, "a controller has selected %.80q, which does not fit the selector and its signed source", r.GetName()).
				Try("again in a moment, then warren audit verify")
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

// nameSources makes the words of a scope readable, in place: the ID of a source becomes its signed
// name, and the ID of a device gets that name appended.
func (js *Jobs) nameSources(ctx context.Context, words []string) {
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

// needsStop reports whether an action is a resize that has to stop a virtual machine. Only a
// container shrinks while it runs.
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

// devicesIn implements dispatch.Config.Devices.
func (js *Jobs) devicesIn(ctx context.Context, c fleetv1connect.CatalogServiceClient, w *jobv1.Work, scope *jobv1.Scope) ([]*jobv1.Polled, error) {
	filter := classFilter(job.ClassOf(w))
	if scope.GetFilter() != "" {
		filter += " && (" + scope.GetFilter() + "\n)" // the filter may end in a comment
	}
	records, err := js.devices.DeviceSetRecords(ctx, c, filter)
	if version := firmwareVersionOf(w); err == nil && version != "" { // devices with that version come last, as in rolloutRank
		var current []*fleetv1.DeviceRecord
		current, err = js.devices.DeviceSetRecords(ctx, c, fmt.Sprintf("%s && device.firmware == %q", filter, version))
		upToDate := make(map[string]bool, len(current))
		for _, r := range current {
			upToDate[r.GetId()] = true
		}
		records = append(slices.DeleteFunc(records, func(r *fleetv1.DeviceRecord) bool { return upToDate[r.GetId()] }), current...)
	}
	log := js.machine.Trust()
	pollers := map[string][]byte{} // NodeIDs by name
	var out []*jobv1.Polled
	for _, r := range records {
		if !job.Covers(scope, r.GetId(), r.GetTags(), r.GetSite(), r.GetCustomer()) {
			continue
		}
		name := r.GetAgentless().GetPoller()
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

// deviceSetTerms adds defaults to the terms of a job that controllers keep for sensors or virtual
// machines. A firmware update waits for sensors that sleep. Both an update and a roll-out wait for
// a poller that is offline.
func deviceSetTerms(given *jobv1.Terms, w *jobv1.Work) *jobv1.Terms {
	update := w.GetAction().GetName() == job.SensorUpdate
	if !job.OnlyPolled(w) || !update && given.GetRollout() == nil {
		return given
	}
	t := &jobv1.Terms{Schedule: &jobv1.Schedule{WhenOnline: true}}
	if update {
		t.TimeoutSeconds = uint32(updateTimeout / time.Second)
	}
	proto.Merge(t, given)
	return t
}

// wantsStore reports whether the job is better left to the controllers than run from this machine,
// because it has too many devices or lasts too long.
func (d *jobDraft) wantsStore() bool {
	inSets := 0
	for _, p := range d.Polled {
		if job.InDeviceSet(p) {
			inSets++
		}
	}
	lastsLong := d.Work.GetAction().GetName() == job.SensorUpdate || d.Manifest.GetTerms().GetRollout() != nil || d.preview.GetNeedsApproval()
	return inSets > maxDirectDevices || job.OnlyPolled(d.Work) && lastsLong
}
