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

// maxSwitchWait is the longest that a member's down alert waits for a poll of the member's switch.
const maxSwitchWait = 90 * time.Second

// deadSwitchPollTime is how long it takes until the poll of a dead switch has failed and its result
// has arrived.
const deadSwitchPollTime = 12 * time.Second

// pollWaitEnd returns the earliest time at which a pending instance may fire, as far as that
// depends on polls. ok is false while the instance has to wait for a change of its device's
// presence.
func (m *meshView) pollWaitEnd(in *instance, machine *fleetv1.Machine, ev evaluation) (end time.Time, ok bool) {
	switch {
	case in.Down && (groupingKey(in.Rule) == rule.MachineDown || in.Rule == rule.SourceDown):
		// A down alert waits for further polls. A polled device must also be offline in the roster.
		return m.downWaitEnd(in, machine, ev), !isPolled(machine) || isOffline(machine)
	case !isPolled(machine) || in.Unpolled:
		// No poll is expected, so there is nothing to wait for.
		return end, true
	case ev.isDefault && !isOnline(machine) && !isOffline(machine):
		// A default rule does not fire while the device's presence is unknown.
		return end, false
	case in.Rule == rule.UplinkDown:
		// Wait until the device at the other end has been polled too.
		return in.PendingFrom.Add(nextPollDelay(machine)), true
	}
	return end, true
}

// isSuppressed reports whether a pending instance must not fire because another alert explains it.
// That can be the alert of the device's pollers, of its source, of the linked member or virtual
// machine, or of the device at the other end of its uplink. A reboot of a poller, or of the member
// on a virtual machine, also suppresses the instance. lostPollers is the result of findLostPollers.
func (s *state) isSuppressed(m *meshView, in *instance, lostPollers map[string]string, now time.Time) bool {
	device := m.Machine(in.Node)
	switch {
	case in.Unpolled:
		return lostPollers[pollersOf(device)] != "" || s.mayBeCutOff(now) || m.anyRebooting(now, device.GetPolled().GetPollers()...)
	case in.Down:
		return m.isHostStopped(in) || s.reportedByLinkedAlert(m, in) || m.anyRebooting(now, device.GetPolled().GetRecord().GetMember())
	case m.Agentless.InDeviceSet(in.Node):
		return !isPresenceKnown(device)
	}

	// An uplink that is down is explained by a linked device that went down at about the same time.
	return in.Rule == rule.UplinkDown && slices.ContainsFunc(m.devices.links[in.Node], func(id string) bool {
		other := m.Machine(id)
		return isPolled(other) && isOffline(other) && time.UnixMilli(other.GetSince()).Sub(in.Since).Abs() <= commonCauseWindow(device, other)
	})
}

// downWaitEnd returns when the alert that a machine is down may fire. It waits long enough that a
// single failed poll raises no alert, and that the switches in front of the machine are polled.
func (m *meshView) downWaitEnd(in *instance, machine *fleetv1.Machine, ev evaluation) time.Time {
	since := in.Since
	wait := nextPollDelay(machine)
	maxWait := maxSwitchWait

	if isPolled(machine) {
		if machine.GetSince() > 0 {
			since = time.UnixMilli(min(machine.GetSince(), ev.now.UnixMilli()))
		}
		if member := m.Machine(machine.GetPolled().GetRecord().GetMember()); isOnline(member) {
			// The member may be back before the next poll of its virtual machine.
			since = laterOf(since, time.UnixMilli(member.GetSince()))
		}
		// The first failed poll may have come one interval after the device died, and the alert is
		// due within three intervals. Until then, the alert waits for a second poll that is slow to
		// arrive.
		maxWait = pollInterval(machine) * 7 / 4
		if ev.now.Add(timerSlack).Sub(since) >= wait && ev.readingTimes[in.Node].Sub(since) < pollInterval(machine)/2 {
			wait = maxWait
		}
	}

	// Wait for the next poll of each linked switch too, unless that switch is polled too rarely for
	// maxWait.
	for _, id := range m.devices.links[in.Node] {
		if other := m.Machine(id); isSwitch(other) && (isOnline(other) || isOffline(other)) && nextPollDelay(other) <= maxWait {
			wait = max(wait, nextPollDelay(other), min(pollInterval(other)+deadSwitchPollTime, pollInterval(other)*7/4, maxWait))
		}
	}
	return since.Add(wait)
}

// lookUpPolls adds to ev the times of the newest poll and the newest measurement of each device in
// ids. It is called before the rule is evaluated.
func (gr *groupRunner) lookUpPolls(ctx context.Context, ev *evaluation, ids map[string]bool) error {
	polls, err := gr.queryTimes(ctx, "timestamp("+pollSelector(ids)+")", ids, ev.now)
	if err != nil {
		return err
	}
	maps.Copy(ev.readingTimes, polls)

	// The poll itself counts as the measurement, unless the rule reads a built-in metric that also
	// has series while all is well. Then the newest sample of that metric counts.
	if len(ev.rule.Metrics) > 0 && !ev.rule.ReadsPresence() && !existsOnlyOnFault(ev.rule.Metrics[0]) {
		if _, builtIn := series.LookupBuiltIn(ev.rule.Metrics[0]); builtIn {
			polls, err = gr.latestSampleTimes(ctx, ev.rule.Metrics[0], ids, ev.now)
		}
	}
	maps.Copy(ev.measuredTimes, polls)
	return err
}

// pollSelector returns a selector for the series that have one sample for each poll. It covers at
// least the devices and sources in ids.
func pollSelector(ids map[string]bool) string {
	selector := `{__name__=~"` + series.AgentlessUp + "|" + series.SourceUp + `",`
	return selector + cmp.Or(strings.TrimPrefix(nodeSelector("", ids), "{"), "}")
}

// existsOnlyOnFault reports whether a metric has series only while something is wrong.
func existsOnlyOnFault(metric string) bool {
	return slices.Contains([]string{series.PrinterFault, series.DeviceProblem, series.Messages, series.Omitted, series.SectionUnreadable, series.Silent}, metric)
}

// queryGoodPolls returns the time of the newest poll of each device, if that poll succeeded. It is
// called after the rule's evaluation, so a time that differs from that of lookUpPolls means that
// the rule may have seen another poll.
func (gr *groupRunner) queryGoodPolls(ctx context.Context, ids map[string]bool, now time.Time) (map[string]time.Time, error) {
	if len(ids) == 0 {
		return nil, nil
	}
	up := pollSelector(ids)
	return gr.queryTimes(ctx, "timestamp("+up+") and "+up+" == 1", ids, now)
}

// verdictForPoll is verdictFor for a polled device whose newest poll succeeded.
func (e *evidence) verdictForPoll(in *instance) verdict {
	metric, _ := series.LookupBuiltIn(e.metric)
	thing := in.Labels[metric.Label]
	value, wasRead := e.values[e.metric][in.Node][thing]

	switch {
	case e.metric == series.InterfaceUp && wasRead && value == 0 && !e.hasSeries(e.existsMetric, in.Node, thing):
		return verdictUnread // the port is still down; it has only stopped being known as an uplink
	case e.metric == series.DeviceProblem && !wasRead && (len(e.values[series.SectionUnreadable][in.Node]) > 0 || e.values[series.Omitted][in.Node]["series"] > 0):
		// The poll was incomplete, so the problem may be in the part that is missing.
		return verdictUnread
	case e.metric == series.DiskFailing && !wasRead && slices.Contains(slices.Collect(maps.Values(e.values[e.arrayMetric][in.Node])), 1):
		return verdictUnread // pulling a failed disk does not mend its array
	case wasRead, e.hasSeries(e.readMetric, in.Node, thing), existsOnlyOnFault(e.metric) && e.metric != series.PrinterFault:
		// The thing was read, or its series exists only during a fault and has gone.
		return verdictRecovered
	case len(e.values[series.Omitted][in.Node])+len(e.values[series.SectionUnreadable][in.Node]) > 0,
		e.hasSeries(e.existsMetric, in.Node, thing), metric.Label == "", e.metric == series.PortExposed,
		e.metric == series.SensorDrift, e.metric == series.SensorUnusual, e.metric == series.SensorValue:
		// A missing series does not prove a removal if the poll was incomplete, if the thing still
		// exists, or if the metric is not about separate things. Nor does it for an exposed port.
		// For a sensor, a missing series means only that it has not reported the value again.
		return verdictUnread
	case e.metric == series.PrinterFault:
		// The poll was complete, and the printer no longer reports the fault.
		return verdictRecovered
	}
	return verdictRemoved
}

// polledAnnotations adapts an alert's texts to a device without an agent. The default rules cannot
// do that themselves: they must stay unchanged, since a user's copy of a default rule stops
// counting as a default rule once the two differ. lastReason is the reason that the alert has
// quoted so far.
func polledAnnotations(device *fleetv1.Machine, in *instance, isDownOrSilent bool, lastReason string) map[string]string {
	out := in.Annotations
	// The roster may say that the device is back, and so have no reason, before the series does.
	reason := cmp.Or(device.GetPolled().GetRecord().GetReason(), lastReason)
	if in.DefaultRule {
		out = adaptDefaultTexts(device, in, reason)
	}
	if isDownOrSilent && reason != "" {
		return withOutput(out, strings.TrimPrefix(reason, "silent: ")) // the summary already says "silent"
	}
	return out
}

// adaptDefaultTexts returns a copy of the annotations of a default rule's alert, reworded for a
// polled device. reason is why the device's last poll failed.
func adaptDefaultTexts(device *fleetv1.Machine, in *instance, reason string) map[string]string {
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
	case "SeriesOmitted": // the rule's summary adds an "s" to the kind of the omitted things
		out["summary"] = strings.Replace(out["summary"], "too many seriess:", "too many series:", 1)
		out["action"] = "What is left out raises no alerts. Poll less of the device, or silence this."
		if device.GetPolled().GetIsSource() && in.Thing == "device" {
			out["summary"] = fmt.Sprintf("Source %s has more devices than it may have: %.0f are left out", device.GetName(), in.Value)
			out["action"] = "They raise no alerts. Raise the limit with warren sources set " + device.GetName() + " --max-devices, or divide the source."
		}
	}
	return out
}
