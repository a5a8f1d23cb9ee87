package jobs

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	jobv1 "warren/api/warren/job/v1"
	"warren/consensus/trust"
	"warren/fleet/job"
	"warren/fleet/search"
	"warren/mesh/identity"
	"warren/node/client"
	"warren/node/directory"
	"warren/node/fault"
)

// ambiguityWait is how long a controller may take to say whether a device's name is
// also that of a saved search.
const ambiguityWait = time.Second

// jobSelection is the result of applying a job's selector.
type jobSelection struct {
	devices   []trust.Device             // the members, sorted by name
	polled    []job.Agentless            // the devices without an agent, in roll-out order
	customers map[identity.NodeID]string // see job.Draft.Customers
	scope     *jobv1.Scope               // set only for a continuous job
	// single is true if the selector is the name of one device. everything is true if the selector
	// matches all machines.
	single, everything bool
	// leftOut counts the machines that were left out because a field of a search is unknown.
	leftOut uint32
}

// selectTargets applies the selector of a spec. It leaves out revoked machines. It also leaves out
// the members that cannot do the work, such as WireGuard clients, unless the selector names them.
func (js *Jobs) selectTargets(ctx context.Context, spec *jobv1.Spec) (selection jobSelection, err error) {
	var words []string
	for _, word := range spec.GetSelector() {
		words = append(words, strings.TrimSpace(word))
	}
	if len(words) == 0 || slices.Contains(words, "") { // an unset shell variable gives an empty word
		return selection, fault.New(fault.Invalid, "the selector is empty").Try("a device, tag:T, or true for all machines").Says(fault.NoDevicesNamed)
	}

	finder := js.devices.Finder(ctx)
	finder.ExpectsDevices = true
	namedIDs := map[string]bool{}
	maySearch := false
	onlyPolled := job.OnlyPolled(spec.GetWork())
	agentless := spec.GetAgentless() || onlyPolled
	// Find the members that the words name. A word that is neither a member nor a group may be a
	// search.
	for _, word := range words[:min(len(words), directory.MaxSelector)] {
		if d, err := js.devices.Live(word); err == nil {
			namedIDs[d.ID.String()] = true
		} else if search.GroupMatcher(word) == nil {
			maySearch = true
		}
	}

	if maySearch || agentless {
		js.peers.LookFirst(ctx)
	} else {
		js.avoidWaiting(finder, spec)
	}

	all := finder.Known()
	isExcluded := func(d search.Device) bool {
		unfit := d.Record.GetRole() == client.RoleClient || onlyPolled || spec.GetWork().GetAction().GetName() == job.PowerOn
		return d.Record.GetRevoked() || unfit && !namedIDs[d.Record.GetId()]
	}
	all = slices.DeleteFunc(all, isExcluded)
	found, polled, err := js.selectDevices(ctx, finder, words, all, agentless, spec.GetWork())
	if err != nil {
		return selection, err
	}

	// The first word may also name a device without an agent, which matters for the field single.
	for _, d := range polled {
		if r := d.Record; strings.EqualFold(words[0], r.GetName()) || strings.EqualFold(words[0], r.GetId()) {
			namedIDs[r.GetId()] = true
		}
	}
	selection.single = len(words) == 1 && len(namedIDs) == 1
	selection.everything = len(found) == len(all) && len(polled) == 0
	selection.leftOut = finder.Undecided
	selection.polled = polled

	// A continuous job gets a scope, and may match no device yet. Any other job needs a target.
	if spec.GetContinuous() && onlyPolled {
		selection.scope, err = js.deviceScope(ctx, finder, words, polled, spec.GetWork())
	} else if spec.GetContinuous() && len(polled) > 0 {
		err = fault.New(fault.Invalid, "%q is a device without an agent, which a continuous job cannot include", polled[0].Record.GetName()).Try("again without --continuous").
			Says(fault.CannotFollow, polled[0].Record.GetName())
	} else if spec.GetContinuous() {
		selection.scope, err = buildScope(&jobv1.Scope{}, finder.Saved, words, js.addMember)
	} else if len(found)+len(polled) == 0 {
		err = noTargetError(finder, words, agentless, spec.GetWork())
	}

	if err == nil {
		selection.devices, err = finder.Trusted(found)
		selection.customers = namedCustomers(words, finder.Saved, selection.devices)
	}
	return selection, err
}

// avoidWaiting shortens or skips the wait for a controller, for a selector that has only devices
// and groups. A controller could only add that a name is ambiguous, and a preview, if there was
// one, has ruled that out already.
func (js *Jobs) avoidWaiting(f *directory.Finder, spec *jobv1.Spec) {
	f.OptionalWait = ambiguityWait
	if len(spec.GetPreviewed()) > 0 || !js.controllers.Reachable() {
		f.Saved = map[string]string{}
	}
}

// scopeAdder adds the device that word names to a scope, and returns the search expression that
// selects the same device.
type scopeAdder func(s *jobv1.Scope, word string) (term string, err error)

// addMember is the scopeAdder for members.
func (js *Jobs) addMember(s *jobv1.Scope, word string) (string, error) {
	d, err := js.devices.Live(word)
	s.Nodes = append(s.Nodes, d.ID[:])
	return fmt.Sprintf("device.id == %q", d.ID), err
}

// deviceScope returns the scope of a standing job for sensors or virtual machines. selected has the
// devices that the words match now.
func (js *Jobs) deviceScope(ctx context.Context, f *directory.Finder, words []string, selected []job.Agentless, w *jobv1.Work) (*jobv1.Scope, error) {
	all, err := js.polledTargets(ctx, f)
	if err != nil {
		return nil, err
	}
	sources := deviceSetSourcesAmong(all)
	return buildScope(&jobv1.Scope{Agentless: true}, f.Saved, words, func(s *jobv1.Scope, word string) (string, error) {
		if id := sources.idByName(word); id != "" && supportsWork(sources[id], w) {
			s.Devices = append(s.Devices, id)
			return fmt.Sprintf("device.source.name == %q", sources[id].Record.GetName()), nil
		}
		for _, d := range selected {
			if r := d.Record; supportsWork(d, w) && (strings.EqualFold(word, r.GetName()) || strings.EqualFold(word, r.GetId())) {
				s.Devices = append(s.Devices, r.GetId())
				return fmt.Sprintf("device.id == %q", r.GetId()), nil
			}
		}
		return "", wrongClassError(word, w)
	})
}

// buildScope turns the words of a selector into the scope that a standing job signs, starting from
// s. A machine cannot evaluate a search. If the selector has one, the scope therefore covers all
// machines, and has a filter by which controllers narrow it.
func buildScope(s *jobv1.Scope, saved map[string]string, words []string, add scopeAdder) (*jobv1.Scope, error) {
	var terms []string
	for _, word := range words {
		kind, name, _ := strings.Cut(word, ":")
		switch query := cmp.Or(saved[word], word); {
		case search.GroupMatcher(word) != nil && kind == "tag":
			s.Tags = append(s.Tags, name)
			terms = append(terms, fmt.Sprintf("%q in device.tags", name))
		case search.GroupMatcher(word) != nil && kind == "site":
			s.Sites = append(s.Sites, name)
			terms = append(terms, fmt.Sprintf("device.site == %q", name))
		case search.GroupMatcher(word) != nil:
			s.Customers = append(s.Customers, name)
			terms = append(terms, fmt.Sprintf("device.customer == %q", name))
		case search.IsExpression(query):
			s.All = true
			terms = append(terms, query)
		case saved[word] != "":
			return nil, fault.New(fault.Invalid, "the saved search %q is free text, which a continuous job cannot follow", word).Try("a tag, or a CEL expression").
				Says(fault.CannotFollow, word)
		default:
			term, err := add(s, word)
			if err != nil {
				return nil, err
			}
			terms = append(terms, term)
		}
	}

	// Without a search, the scope lists its targets itself. With a search, all the terms become its
	// filter, unless one of them is "true" and so matches everything.
	all := &jobv1.Scope{All: true, Agentless: s.GetAgentless()}
	switch {
	case !s.GetAll():
		return s, nil
	case slices.Contains(terms, "true"):
		return all, nil
	case len(terms) == 1:
		all.Filter = terms[0]
		return all, nil
	}

	all.Filter = "(" + strings.Join(terms, ") || (") + ")"
	_, err := search.Compile(all.GetFilter())
	return all, err
}
