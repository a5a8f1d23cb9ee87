package jobs

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"errors"
	"slices"
	"strings"

	jobv1 "warren/api/warren/job/v1"
	"warren/consensus/trust"
	"warren/fleet/job"
	"warren/fleet/job/runner"
	"warren/fleet/search"
	"warren/node/directory"
	"warren/node/fault"
	"warren/node/presence"
	"warren/node/view"
)

// Agentless is the feature that knows the devices without an agent.
type Agentless interface {
	// Targets returns the devices without an agent that the caller in ctx may read, ordered by name,
	// with the rights that author has on them.
	Targets(ctx context.Context, f *directory.Finder, now view.Now, author trust.Technician) ([]job.Agentless, error)
	// MayAct returns an error unless this machine may act on a device for a technician. It does no
	// I/O.
	MayAct(author ed25519.PublicKey, device string) error
	// Act carries out an action once, and returns a description of what it did. A refusal is a
	// fault of the kind Denied.
	Act(ctx context.Context, author ed25519.PublicKey, device, action string) (string, error)
	// GroupsOf returns the tags, site and customer in the signed source of a device. It does no
	// I/O.
	GroupsOf(device string) job.Machine
	// Carry calls use with a stream to the poller program, which breaks when ctx ends.
	Carry(ctx context.Context, use func(job.Program) error) error
}

// powerOnAction declares the action that switches on a device without an agent. The action always
// fails on a member, because a member that can take a job is on already.
func powerOnAction() job.Action {
	return job.Action{
		Name: job.PowerOn,
		Check: func(a *jobv1.Action) error {
			if len(a.GetArgs())+len(a.GetOptions()) > 0 {
				return errors.New(job.PowerOn + " takes no arguments and no options")
			}
			return nil
		},
		Do: func(context.Context, job.Call) error { return errors.New(onlyAgentlessMessage) },
	}
}

const onlyAgentlessMessage = job.PowerOn + " is only for devices without an agent"

// nonMemberNames returns, in lower case, the words of a selector that are not a member, a group or
// an expression. They may name devices without an agent.
func (js *Jobs) nonMemberNames(words []string) map[string]bool {
	names := map[string]bool{}
	for _, word := range words[:min(len(words), directory.MaxSelector)] {
		if _, err := js.devices.Live(word); err != nil && search.GroupMatcher(word) == nil && !search.IsExpression(word) {
			names[strings.ToLower(strings.TrimSpace(word))] = true
		}
	}
	return names
}

// polledTargets returns the devices without an agent that the caller may read.
func (js *Jobs) polledTargets(ctx context.Context, f *directory.Finder) ([]job.Agentless, error) {
	if js.Agentless == nil {
		return nil, nil
	}
	author, _ := js.caller.Who(ctx) // a caller who is no technician may run nothing
	return js.Agentless.Targets(ctx, f, js.machine.View.Now(), author)
}

// supportsWork reports whether the poller of d has an action that does the work.
func supportsWork(d job.Agentless, w *jobv1.Work) bool {
	return slices.Contains(d.Record.GetAgentless().GetActions(), job.PolledAction(w))
}

// noTargetError returns the error for a selector that matches nothing. If agentless is false,
// "warren devices" may still list servers for the selector, so the hint names --agentless.
func noTargetError(f *directory.Finder, words []string, agentless bool, w *jobv1.Work) error {
	noMatch := fault.Of(f.NoMatch(words))
	switch {
	case job.OnlyPolled(w):
		return fault.New(noMatch.Kind, "%s", strings.Replace(noMatch.Message, "machine", job.TargetWord(w), 1)).Try("warren %ss", job.ClassOf(w)).Says(fault.NoMatch)
	// The hint would not help if --agentless was given, or if the work cannot be done without an
	// agent.
	case agentless || job.PolledAction(w) == "":
		return noMatch
	}
	return noMatch.Try("warren devices, or --agentless for servers without an agent")
}

// selectDevices applies the words of a selector to members and to devices without an agent. It
// returns the matching members in found, and the other matches in polled.
//
// A device without an agent can match if the selector names it, or if agentless is true and the
// device supports the work. If agentless is false and the selector has only members and groups, no
// controller is asked.
func (js *Jobs) selectDevices(ctx context.Context, f *directory.Finder, words []string, members []search.Device, agentless bool, w *jobv1.Work) (found []search.Device, polled []job.Agentless, _ error) {
	all := slices.Clone(members)
	names := js.nonMemberNames(words)
	// This search expression decides which devices of device sets (sensors and virtual machines)
	// can match without being named. "false" admits none.
	deviceSetFilter := "false"
	if !agentless && len(names) == 0 {
		found, err := f.Selected(ctx, words, all)
		return found, nil, err
	}

	sources, listErr := js.polledTargets(ctx, f)
	if listErr != nil && agentless {
		return nil, nil, listErr
	}
	if agentless {
		deviceSetFilter = classFilter(job.ClassOf(w))
	}

	// Add the single devices that can match. A source with a device set is no target itself.
	candidates := map[string]job.Agentless{}
	for _, d := range sources { // After an error sources is empty, so a named device is not found.
		if r := d.Record; !d.HasDeviceSet && (names[r.GetName()] || names[r.GetId()] || agentless && supportsWork(d, w)) {
			candidates[r.GetId()] = d
			all = append(all, search.Device{Record: r})
		}
	}

	chosen, inDeviceSets, err := f.SelectedWithDeviceSets(ctx, words, all, deviceSetFilter)
	for _, d := range chosen {
		if device, ok := candidates[d.Record.GetId()]; ok {
			polled = append(polled, device)
		} else {
			found = append(found, d)
		}
	}
	slices.SortFunc(polled, func(a, b job.Agentless) int { return strings.Compare(a.Record.GetName(), b.Record.GetName()) })

	// The devices of sets come from a controller, so check them against their signed sources.
	if err != nil || len(inDeviceSets) == 0 {
		return found, polled, err
	}
	verified, err := deviceSetSourcesAmong(sources).verifiedTargets(inDeviceSets, words, f.Saved, firmwareVersionOf(w))
	return found, append(polled, verified...), cmp.Or(listErr, err)
}

// newPolledTarget returns the target for a device without an agent. It chooses the device's poller,
// and sets the refusal if the author may not run the job on the device.
func (d *jobDraft) newPolledTarget(device job.Agentless, log *trust.Log, sight presence.Sight) (t jobTarget) {
	r := device.Record
	t.polled = &jobv1.Polled{Device: r.GetId(), Name: r.GetName()}

	// Prefer a poller that is online, and then the one that polls the device at present.
	bestRank := -1
	for _, id := range device.Pollers {
		poller, _ := log.Device(id)
		// Meets is false if the policy lets this machine make no connection to the poller. This
		// machine then cannot tell whether the poller is online. Only a controller knows.
		isCurrent := poller.Name == r.GetAgentless().GetPoller()
		rank := 0
		if sight.Online(poller) || isCurrent && !sight.Meets(id) {
			rank += 2
		}
		if isCurrent {
			rank++
		}
		if rank > bestRank {
			bestRank = rank
			t.polled.Poller = id[:]
			t.online = rank >= 2 || !sight.Meets(id)
		}
	}

	t.ID = job.TargetOf(t.polled)
	t.Name = r.GetName()
	t.Customer = r.GetCustomer()

	source := r.GetAgentless().GetSource()
	switch {
	case job.PolledAction(d.Work) == "":
		t.refusal = fault.New(fault.Denied, "%q is a device without an agent, so it runs no commands, scripts or actions", t.Name).Try("warren device %s", t.Name).
			Says(fault.RunsNoJobs, t.Name)
	case !supportsWork(device, d.Work) && job.OnlyPolled(d.Work):
		t.refusal = wrongClassError(t.Name, d.Work)
	case !supportsWork(device, d.Work):
		t.refusal = fault.New(fault.Denied, "%q is polled by %s, which cannot switch its power", t.Name, r.GetAgentless().GetKind()).Try("a redfish or ipmi source for its management controller").
			Says(fault.RunsNoJobs, t.Name)
	case !device.Allowed:
		t.refusal = fault.New(fault.Denied, "the policy does not let %s run jobs on the source %q", d.author.Name, source).Try("ask an admin to grant run on its name or one of its tags").
			Says(fault.NotGranted)
	case bestRank < 0:
		t.refusal = fault.New(fault.Denied, "the source %q has no poller", source).Try("warren sources show %s", source)
	}
	return t
}

// wrongClassError refuses work for sensors or virtual machines on a device of another class.
func wrongClassError(name string, w *jobv1.Work) *fault.Error {
	return fault.New(fault.Denied, "%q is not a %s", name, job.TargetWord(w)).Try("warren %ss", job.ClassOf(w)).Says(fault.RunsNoJobs, name)
}

// mayAct returns a refusal unless this machine, as a poller, may act on a device for the author.
func (js *Jobs) mayAct(author ed25519.PublicKey, device string) error {
	if js.Agentless == nil {
		return &runner.Refusal{Reason: "this machine polls nothing", Hint: "warren sources"}
	}
	return asRefusal(js.Agentless.MayAct(author, device))
}

// actOnDevice carries out an action on a device that this machine polls, and returns a description
// of what it did.
func (js *Jobs) actOnDevice(ctx context.Context, author ed25519.PublicKey, device, action string) (string, error) {
	description, err := js.Agentless.Act(ctx, author, device, action)
	switch {
	case err == nil:
		return description, nil
	case fault.KindOf(err) == fault.Denied:
		return "", asRefusal(err)
	}
	return "", errors.New(fault.Of(err).Message)
}

func asRefusal(err error) error {
	if err == nil {
		return nil
	}
	return &runner.Refusal{Reason: fault.Of(err).Message, Hint: fault.Of(err).Hint}
}
