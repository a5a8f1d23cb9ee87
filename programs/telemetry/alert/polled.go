package alert

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet/series"
	"warren/programs/telemetry/alert/rule"
)

// maxSwitchWait is the longest that the alert of a member waits for a poll of its switch.
const maxSwitchWait = 90 * time.Second

// silentSwitch is how long the poll of a switch that answers nothing takes to fail and arrive.
const silentSwitch = 12 * time.Second

// polledDue is when a pending instance may fire at the earliest, as far as polls decide that.
// It is not ok while the instance has to wait for something other than time.
func (m *mesh) polledDue(in *instance, machine *fleetv1.Machine, ev evaluation) (due time.Time, ok bool) {
	switch {
	case in.Down && (family(in.Rule) == rule.MachineDown || in.Rule == rule.SourceDown):
		return m.downDue(in, machine, ev), !polled(machine) || offline(machine)
	case !polled(machine) || in.Unpolled:
		return due, true
	case ev.isDefault && !online(machine) && !offline(machine):
		return due, false
	case in.Rule == rule.UplinkDown:
		return in.PendingFrom.Add(nextPoll(machine)), true // the other end is polled meanwhile
	}
	return due, true
}

// excuses reports whether another alert stands for a pending instance: that of its pollers, of its
// source, of what it is linked with, or of the device at the other end of its uplink. The reboot of
// a poller, or of the member on a virtual machine, excuses it too.
func (s *state) excuses(m *mesh, in *instance, lostPollers map[string]string, now time.Time) bool {
	device := m.Machine(in.Node)
	switch {
	case in.Unpolled:
		return lostPollers[pollersOf(device)] != "" || s.unsure(now) || m.anyRebooting(now, device.GetPolled().GetPollers()...)
	case in.Down:
		return m.hostStopped(in) || s.reportedByLinkedAlert(m, in) || m.anyRebooting(now, device.GetPolled().GetRecord().GetMember())
	case m.Agentless.InDeviceSet(in.Node):
		return !known(device)
	}
	return in.Rule == rule.UplinkDown && slices.ContainsFunc(m.devices.links[in.Node], func(id string) bool {
		other := m.Machine(id)
		return polled(other) && offline(other) && time.UnixMilli(other.GetSince()).Sub(in.Since).Abs() <= window(device, other)
	})
}

// downDue lets a single failed poll pass, and the switches in front of a machine be polled.
func (m *mesh) downDue(in *instance, machine *fleetv1.Machine, ev evaluation) time.Time {
	since := in.Since
	wait := nextPoll(machine)
	longest := maxSwitchWait
	if polled(machine) {
		if machine.GetSince() > 0 {
			since = time.UnixMilli(min(machine.GetSince(), ev.now.UnixMilli()))
		}
		if member := m.Machine(machine.GetPolled().GetRecord().GetMember()); online(member) {
			since = later(since, time.UnixMilli(member.GetSince())) // it may be back before the next poll
		}
		// The first failure may have come an interval after the death, and the alert is due
		// within three. Until then it waits for a second poll that is slow to arrive.
		longest = interval(machine) * 7 / 4
		if ev.now.Add(timerSlack).Sub(since) >= wait && ev.readings[in.Node].Sub(since) < interval(machine)/2 {
			wait = longest
		}
	}
	for _, id := range m.devices.links[in.Node] {
		if other := m.Machine(id); isSwitch(other) && (online(other) || offline(other)) && nextPoll(other) <= longest {
			wait = max(wait, nextPoll(other), min(interval(other)+silentSwitch, interval(other)*7/4, longest))
		}
	}
	return since.Add(wait)
}

// lookUpPolls adds the newest poll of each device to an evaluation, before the rule is evaluated.
func (r *runner) lookUpPolls(ctx context.Context, ev *evaluation, ids map[string]bool) error {
	polls, err := r.times(ctx, "timestamp("+pollsOf(ids)+")", ids, ev.now)
	if err != nil {
		return err
	}
	maps.Copy(ev.readings, polls)
	if len(ev.rule.Metrics) > 0 && !ev.rule.ReadsPresence() && !onlyWhileWrong(ev.rule.Metrics[0]) {
		if _, builtIn := series.LookupBuiltIn(ev.rule.Metrics[0]); builtIn {
			polls, err = r.newest(ctx, ev.rule.Metrics[0], ids, ev.now)
		}
	}
	maps.Copy(ev.measured, polls)
	return err
}

// pollsOf selects the series that has a sample for each poll, for at least these devices or sources.
func pollsOf(ids map[string]bool) string {
	selector := `{__name__=~"` + series.AgentlessUp + "|" + series.SourceUp + `",`
	return selector + cmp.Or(strings.TrimPrefix(ofNodes("", ids), "{"), "}")
}

func onlyWhileWrong(metric string) bool {
	return slices.Contains([]string{series.PrinterFault, series.DeviceProblem, series.Messages, series.Omitted, series.SectionUnreadable, series.Silent}, metric)
}

// goodPolls returns the time of the newest poll for the devices that have answered it. Since it
// is called last, another time than before means that the rule may have seen another poll.
func (r *runner) goodPolls(ctx context.Context, ids map[string]bool, now time.Time) (map[string]time.Time, error) {
	if len(ids) == 0 {
		return nil, nil
	}
	up := pollsOf(ids)
	return r.times(ctx, "timestamp("+up+") and "+up+" == 1", ids, now)
}

// judgePoll is judge for a device whose newest poll was good.
func (f *findings) judgePoll(in *instance) verdict {
	m, _ := series.LookupBuiltIn(f.metric)
	thing := in.Labels[m.Label]
	value, read := f.values[f.metric][in.Node][thing]
	switch {
	case f.metric == series.InterfaceUp && read && value == 0 && !f.has(f.exists, in.Node, thing):
		return unread // the port is still down, and only the memory that it is an uplink is lost
	case f.metric == series.DeviceProblem && !read && (len(f.values[series.SectionUnreadable][in.Node]) > 0 || f.values[series.Omitted][in.Node]["series"] > 0):
		return unread
	case f.metric == series.DiskFailing && !read && slices.Contains(slices.Collect(maps.Values(f.values[f.whole][in.Node])), 1):
		return unread // pulling a failed disk does not mend its array
	case read, f.has(f.read, in.Node, thing), onlyWhileWrong(f.metric) && f.metric != series.PrinterFault:
		return recovered
	case len(f.values[series.Omitted][in.Node])+len(f.values[series.SectionUnreadable][in.Node]) > 0,
		f.has(f.exists, in.Node, thing), m.Label == "", f.metric == series.PortExposed,
		f.metric == series.SensorDrift, f.metric == series.SensorUnusual, f.metric == series.SensorValue: // the sensor has not said it again
		return unread
	case f.metric == series.PrinterFault:
		return recovered
	}
	return removed
}

// annotationsFor adapts an alert's texts to a device without an agent. The rules that members
// share with such devices stay as they are, since a firm's copy of a default rule counts as its
// own once the two differ.
func annotationsFor(device *fleetv1.Machine, in *instance, isAway bool, lastReason string) map[string]string {
	out := in.Annotations
	// The roster may say that it is back before the series does.
	reason := cmp.Or(device.GetPolled().GetRecord().GetReason(), lastReason)
	if in.DefaultRule {
		out = adapted(device, in, reason)
	}
	if isAway && reason != "" {
		return quoting(out, strings.TrimPrefix(reason, "silent: ")) // as the summary says already
	}
	return out
}

func adapted(device *fleetv1.Machine, in *instance, reason string) map[string]string {
	const ownPage = "on the management page of the device."
	out := maps.Clone(in.Annotations)
	switch in.Rule {
	case "MemoryLow", "CPUBusy", "LoadHigh", "UnusualLoad", "UnusualTraffic", "OutlierMemory", "OutlierDiskWrites", "OutlierTraffic":
		out["action"] = "Look for the cause " + ownPage
	case rule.DeviceDown:
		if device.GetPolled().GetRecord().GetClass() == series.VMClass {
			out["action"] = "Look at the virtual machine at its provider, or start it: warren wake " + device.GetName()
		} else if a, ok := adviceFor(reason); ok {
			out["advice"] = a.code
			out["action"] = a.action + ", then: warren sources test " + device.GetName()
		}
	case "InventoryUnreadable":
		if device.GetPolled().GetIsSource() {
			out["summary"] = fmt.Sprintf("The part %s of source %s cannot be read", in.Thing, device.GetName())
			out["action"] = "See why: warren sources test " + device.GetName()
		}
	case "ArrayDegraded":
		out["action"] = "Check the backup, then find the failed disk " + ownPage
	case "SeriesOmitted": // its summary adds an "s" to the kind of what is omitted
		out["summary"] = strings.Replace(out["summary"], "too many seriess:", "too many series:", 1)
		out["action"] = "What is left out raises no alerts. Poll less of the device, or silence this."
		if device.GetPolled().GetIsSource() && in.Thing == "device" {
			out["summary"] = fmt.Sprintf("Source %s has more devices than it may have: %.0f are left out", device.GetName(), in.Value)
			out["action"] = "They raise no alerts. Raise the limit with warren sources set " + device.GetName() + " --max-devices, or divide the source."
		}
	}
	return out
}
