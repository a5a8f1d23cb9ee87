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
	// mostDirect is how many devices of sources with many a direct job should have, since it
	// opens a stream for each.
	mostDirect = 64
	// updateTimeout outlasts a sensor that wakes once a day.
	updateTimeout = 26 * time.Hour
)

// manySources are the verified sources with many devices that the caller may read, by ID.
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

// device describes the device with an ID and a name. A controller can forge a record, so all
// else comes from the source. The poller checks that the name is the device's.
func (sources deviceSetSources) device(id, name string) (d job.Agentless, known bool) {
	d, known = sources[fleet.SourceOf(id)]
	s := d.Record
	d.HasDeviceSet, d.Record = false, &fleetv1.DeviceRecord{
		Id: id, Name: name, Role: s.GetRole(), Tags: s.GetTags(), Site: s.GetSite(), Customer: s.GetCustomer(), Agentless: s.GetAgentless(),
	}
	return d, known && id != s.GetId() && strings.HasSuffix(name, "."+s.GetName())
}

// named is the ID of the source with a name; empty where there is none.
func (sources deviceSetSources) named(word string) string {
	for id, s := range sources {
		if strings.EqualFold(s.Record.GetName(), word) || s.Record.GetId() == word {
			return id
		}
	}
	return ""
}

// verified turns what a controller has found for a selector into targets. Those that are
// online and report most often come first, since they make the quickest canaries. Those that
// have an update's version come last, since they would pass as canaries without trying it.
func (sources deviceSetSources) verified(found []search.Device, words []string, saved map[string]string, version string) ([]job.Agentless, error) {
	names, searched := map[string]bool{}, false
	var groups []func(*fleetv1.DeviceRecord) bool
	for _, word := range words {
		word = strings.TrimSpace(word)
		if in := search.Group(word); in != nil {
			groups = append(groups, in)
		}
		names[strings.ToLower(word)], searched = true, searched || search.IsExpression(word) || saved[word] != ""
	}
	delay := func(d search.Device) int64 {
		switch {
		case version != "" && d.Summary.GetInventory().GetHardware().GetFirmware() == version:
			return 2 << 32
		case !d.Record.GetOnline():
			return 1 << 32
		}
		return int64(d.Summary.GetInventory().GetSensor().GetSilentAfter())
	}
	slices.SortStableFunc(found, func(a, b search.Device) int { return cmp.Compare(delay(a), delay(b)) })
	out := make([]job.Agentless, len(found))
	for i, claimed := range found {
		d, known := sources.device(claimed.Record.GetId(), claimed.Record.GetName())
		r := d.Record
		selected := searched || names[r.GetName()] || names[r.GetId()] || names[r.GetAgentless().GetSource()] ||
			names[sources[fleet.SourceOf(r.GetId())].Record.GetId()] || slices.ContainsFunc(groups, func(in func(*fleetv1.DeviceRecord) bool) bool { return in(r) })
		if !known || !selected {
			return nil, fault.New(fault.Conflict, "a controller has selected %.80q, which does not fit the selector and its signed source", r.GetName()).
				Try("again in a moment, then warren audit verify")
		}
		d.Inventory = claimed.Summary.GetInventory()
		out[i] = d
	}
	return out, nil
}

// nameSources puts the signed names of sources among the words of a scope, which has only IDs.
func (js *Jobs) nameSources(ctx context.Context, words []string) {
	all, _ := js.polledTargets(ctx, js.devices.Finder(ctx)) // else the IDs stay
	sources := deviceSetSourcesAmong(all)
	for i, word := range words {
		if s, known := sources[word]; known {
			words[i] = s.Record.GetName()
		} else if s, known := sources[fleet.SourceOf(word)]; known {
			words[i] += " (of " + s.Record.GetName() + ")"
		}
	}
}

// needsStop tells whether an action is a resize that has to stop a virtual machine. Only a
// container shrinks while it runs.
func needsStop(a *jobv1.Action, inv *fleetv1.Inventory) bool {
	below := func(option string, now uint64) bool {
		n, err := strconv.ParseUint(a.GetOptions()[option], 10, 64)
		return err == nil && n < now
	}
	vm, hw := inv.GetVm(), inv.GetHardware()
	shrinks := below("cpus", uint64(hw.GetCores())) || below("memory", hw.GetMemoryBytes()>>20)
	return a.GetName() == job.VMResize && (vm.GetResizeStops() || shrinks && vm.GetState() != "stopped" && !strings.HasSuffix(hw.GetModel(), "container"))
}

// versionOf is the firmware that work installs; empty for other work.
func versionOf(w *jobv1.Work) string {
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
		filter += " && (" + scope.GetFilter() + "\n)" // which may end in a comment
	}
	records, err := js.devices.DeviceSetRecords(ctx, c, filter)
	if version := versionOf(w); err == nil && version != "" { // those that have it come last, as in verified
		var current []*fleetv1.DeviceRecord
		current, err = js.devices.DeviceSetRecords(ctx, c, fmt.Sprintf("%s && device.firmware == %q", filter, version))
		has := make(map[string]bool, len(current))
		for _, r := range current {
			has[r.GetId()] = true
		}
		records = append(slices.DeleteFunc(records, func(r *fleetv1.DeviceRecord) bool { return has[r.GetId()] }), current...)
	}
	log, pollers := js.machine.Trust(), map[string][]byte{}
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

// manyTerms completes the terms of a job that controllers keep for sensors or virtual machines.
// An update waits for sensors that sleep, and it and any roll-out for a poller that is away.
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

// wantsStore tells whether the job is better left to the controllers than run from here.
func (d *jobDraft) wantsStore() bool {
	many := 0
	for _, p := range d.Polled {
		if job.InDeviceSet(p) {
			many++
		}
	}
	lasts := d.Work.GetAction().GetName() == job.SensorUpdate || d.Manifest.GetTerms().GetRollout() != nil || d.preview.GetNeedsApproval()
	return many > mostDirect || job.OnlyPolled(d.Work) && lasts
}
