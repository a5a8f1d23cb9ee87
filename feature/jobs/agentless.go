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
	// MayAct reports whether this machine may act on a device for a technician. It does no I/O.
	MayAct(author ed25519.PublicKey, device string) error
	// Act carries out an action once, and says what was done. A refusal is fault.Denied.
	Act(ctx context.Context, author ed25519.PublicKey, device, action string) (string, error)
	// GroupsOf gives the tags, site and customer in the signed source of a device. It does no I/O.
	GroupsOf(device string) job.Machine
	// Carry calls use with a stream to the poller program, which breaks when ctx ends.
	Carry(ctx context.Context, use func(job.Program) error) error
}

// powerOn is never carried out by a machine, which is on if it can take a job.
func powerOn() job.Action {
	return job.Action{
		Name: job.PowerOn,
		Check: func(a *jobv1.Action) error {
			if len(a.GetArgs())+len(a.GetOptions()) > 0 {
				return errors.New(job.PowerOn + " takes no arguments and no options")
			}
			return nil
		},
		Do: func(context.Context, job.Call) error { return errors.New(onlyAgentless) },
	}
}

const onlyAgentless = job.PowerOn + " is only for devices without an agent"

// otherNames are the words of a selector that may name devices without an agent.
func (js *Jobs) otherNames(words []string) map[string]bool {
	names := map[string]bool{}
	for _, word := range words[:min(len(words), directory.MaxSelector)] {
		if _, err := js.devices.Live(word); err != nil && search.Group(word) == nil && !search.IsExpression(word) {
			names[strings.ToLower(strings.TrimSpace(word))] = true
		}
	}
	return names
}

func (js *Jobs) polledTargets(ctx context.Context, f *directory.Finder) ([]job.Agentless, error) {
	if js.Agentless == nil {
		return nil, nil
	}
	author, _ := js.caller.Who(ctx) // a caller who is no technician may run nothing
	return js.Agentless.Targets(ctx, f, js.machine.View.Now(), author)
}

func takes(d job.Agentless, w *jobv1.Work) bool {
	return slices.Contains(d.Record.GetAgentless().GetActions(), job.PolledAction(w))
}

// noTarget is the error for a selector that matches nothing, though "warren devices" may list
// servers for it.
func noTarget(f *directory.Finder, words []string, all bool, w *jobv1.Work) error {
	none := fault.Of(f.NoMatch(words))
	switch {
	case job.OnlyPolled(w):
		return fault.New(none.Kind, "%s", strings.Replace(none.Message, "machine", job.TargetWord(w), 1)).Try("warren %ss", job.ClassOf(w))
	case all || job.PolledAction(w) == "":
		return none
	}
	return none.Try("warren devices, or --agentless for servers without an agent")
}

// selectAmong applies a selector to members and devices without an agent together. Of those,
// it takes the named ones and, with agentless, the ones that can do the work. Without
// agentless, a selector of members and groups asks no controller.
func (js *Jobs) selectAmong(ctx context.Context, f *directory.Finder, words []string, members []search.Device, agentless bool, w *jobv1.Work) (found []search.Device, polled []job.Agentless, _ error) {
	all := slices.Clone(members)
	names := js.otherNames(words)
	filter := "false"
	if !agentless && len(names) == 0 {
		found, err := f.Selected(ctx, words, all)
		return found, nil, err
	}
	sources, unlisted := js.polledTargets(ctx, f)
	if unlisted != nil && agentless {
		return nil, nil, unlisted
	}
	if agentless {
		filter = classFilter(job.ClassOf(w))
	}
	candidates := map[string]job.Agentless{}
	for _, d := range sources { // after an error there are none, so a name is then not found
		if r := d.Record; !d.HasDeviceSet && (names[r.GetName()] || names[r.GetId()] || agentless && takes(d, w)) {
			candidates[r.GetId()] = d
			all = append(all, search.Device{Record: r})
		}
	}
	chosen, inSets, err := f.SelectedWithDeviceSets(ctx, words, all, filter)
	for _, d := range chosen {
		if one, ok := candidates[d.Record.GetId()]; ok {
			polled = append(polled, one)
		} else {
			found = append(found, d)
		}
	}
	slices.SortFunc(polled, func(a, b job.Agentless) int { return strings.Compare(a.Record.GetName(), b.Record.GetName()) })
	if err != nil || len(inSets) == 0 {
		return found, polled, err
	}
	verified, err := deviceSetSourcesAmong(sources).verifiedTargets(inSets, words, f.Saved, firmwareVersionOf(w))
	return found, append(polled, verified...), cmp.Or(unlisted, err)
}

// polledTarget chooses the poller of a device, and says why the author may not run the job there.
func (d *jobDraft) polledTarget(device job.Agentless, log *trust.Log, seen presence.Sight) (t jobTarget) {
	r := device.Record
	t.polled = &jobv1.Polled{Device: r.GetId(), Name: r.GetName()}
	best := -1
	for _, id := range device.Pollers {
		poller, _ := log.Device(id)
		// Only a controller knows whether a poller is online that this machine does not meet.
		holds := poller.Name == r.GetAgentless().GetPoller()
		rank := 0
		if seen.Online(poller) || holds && !seen.Meets(id) {
			rank += 2
		}
		if holds {
			rank++
		}
		if rank > best {
			best = rank
			t.polled.Poller = id[:]
			t.online = rank >= 2 || !seen.Meets(id)
		}
	}
	t.ID = job.TargetOf(t.polled)
	t.Name = r.GetName()
	t.Customer = r.GetCustomer()
	source := r.GetAgentless().GetSource()
	switch {
	case job.PolledAction(d.Work) == "":
		t.refusal = fault.New(fault.Denied, "%q is a device without an agent, so it runs no commands, scripts or actions", t.Name).Try("warren device %s", t.Name)
	case !takes(device, d.Work) && job.OnlyPolled(d.Work):
		t.refusal = notOfClass(t.Name, d.Work)
	case !takes(device, d.Work):
		t.refusal = fault.New(fault.Denied, "%q is polled by %s, which cannot switch its power", t.Name, r.GetAgentless().GetKind()).Try("a redfish or ipmi source for its management controller")
	case !device.Allowed:
		t.refusal = fault.New(fault.Denied, "the policy does not let %s run jobs on the source %q", d.author.Name, source).Try("ask an admin to grant run on its name or one of its tags")
	case best < 0:
		t.refusal = fault.New(fault.Denied, "the source %q has no poller", source).Try("warren sources show %s", source)
	}
	return t
}

// notOfClass refuses the work of sensors or virtual machines for another device.
func notOfClass(name string, w *jobv1.Work) *fault.Error {
	return fault.New(fault.Denied, "%q is not a %s", name, job.TargetWord(w)).Try("warren %ss", job.ClassOf(w))
}

// mayAct and act are this machine's side, as a poller.
func (js *Jobs) mayAct(author ed25519.PublicKey, device string) error {
	if js.Agentless == nil {
		return &runner.Refusal{Reason: "this machine polls nothing", Hint: "warren sources"}
	}
	return refusalOf(js.Agentless.MayAct(author, device))
}

func (js *Jobs) act(ctx context.Context, author ed25519.PublicKey, device, action string) (string, error) {
	said, err := js.Agentless.Act(ctx, author, device, action)
	switch {
	case err == nil:
		return said, nil
	case fault.KindOf(err) == fault.Denied:
		return "", refusalOf(err)
	}
	return "", errors.New(fault.Of(err).Message)
}

func refusalOf(err error) error {
	if err == nil {
		return nil
	}
	return &runner.Refusal{Reason: fault.Of(err).Message, Hint: fault.Of(err).Hint}
}
