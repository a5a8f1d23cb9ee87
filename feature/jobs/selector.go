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

// jobSelection is what a job's selector stands for.
type jobSelection struct {
	devices            []trust.Device             // by name
	polled             []job.Agentless            // in the order of the roll-out
	customers          map[identity.NodeID]string // see job.Draft
	scope              *jobv1.Scope               // of a continuous job
	single, everything bool
	leftOut            uint32
}

// selectTargets leaves out WireGuard clients, unless they are named.
func (js *Jobs) selectTargets(ctx context.Context, spec *jobv1.Spec) (out jobSelection, err error) {
	var words []string
	for _, word := range spec.GetSelector() {
		words = append(words, strings.TrimSpace(word))
	}
	if len(words) == 0 || slices.Contains(words, "") { // as from "$UNSET"
		return out, fault.New(fault.Invalid, "the selector is empty").Try("a device, tag:T, or true for all machines")
	}
	f := js.devices.Finder(ctx)
	f.ExpectsDevices = true
	named := map[string]bool{}
	searches := false
	onlyPolled := job.OnlyPolled(spec.GetWork())
	agentless := spec.GetAgentless() || onlyPolled
	for _, word := range words[:min(len(words), directory.MaxSelector)] {
		if d, err := js.devices.Live(word); err == nil {
			named[d.ID.String()] = true
		} else if search.Group(word) == nil {
			searches = true
		}
	}
	if searches || agentless {
		js.peers.LookFirst(ctx)
	} else {
		js.avoidWaiting(f, spec)
	}
	all := f.Known()
	runsNothing := func(d search.Device) bool {
		unfit := d.Record.GetRole() == client.RoleClient || onlyPolled || spec.GetWork().GetAction().GetName() == job.PowerOn
		return d.Record.GetRevoked() || unfit && !named[d.Record.GetId()]
	}
	all = slices.DeleteFunc(all, runsNothing)
	found, polled, err := js.selectAmong(ctx, f, words, all, agentless, spec.GetWork())
	if err != nil {
		return out, err
	}
	for _, d := range polled {
		if r := d.Record; strings.EqualFold(words[0], r.GetName()) || strings.EqualFold(words[0], r.GetId()) {
			named[r.GetId()] = true
		}
	}
	out.single = len(words) == 1 && len(named) == 1
	out.everything = len(found) == len(all) && len(polled) == 0
	out.leftOut = f.Undecided
	out.polled = polled
	if spec.GetContinuous() && onlyPolled {
		out.scope, err = js.deviceScope(ctx, f, words, polled, spec.GetWork())
	} else if spec.GetContinuous() && len(polled) > 0 {
		err = fault.New(fault.Invalid, "%q is a device without an agent, which a continuous job cannot include", polled[0].Record.GetName()).Try("again without --continuous")
	} else if spec.GetContinuous() {
		out.scope, err = scopeOf(&jobv1.Scope{}, f.Saved, words, js.addMember)
	} else if len(found)+len(polled) == 0 {
		err = noTarget(f, words, agentless, spec.GetWork())
	}
	if err == nil {
		out.devices, err = f.Trusted(found)
		out.customers = namedCustomers(words, f.Saved, out.devices)
	}
	return out, err
}

// avoidWaiting is for a selector of devices and groups alone. Controllers could
// only add that a name is ambiguous, which a preview has ruled out already.
func (js *Jobs) avoidWaiting(f *directory.Finder, spec *jobv1.Spec) {
	f.OptionalWait = ambiguityWait
	if len(spec.GetPreviewed()) > 0 || !js.controllers.Reachable() {
		f.Saved = map[string]string{}
	}
}

// addName adds what a word names to a scope, and gives the expression that means the same.
type addName func(s *jobv1.Scope, word string) (term string, err error)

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
	return scopeOf(&jobv1.Scope{Agentless: true}, f.Saved, words, func(s *jobv1.Scope, word string) (string, error) {
		if id := sources.idByName(word); id != "" && takes(sources[id], w) {
			s.Devices = append(s.Devices, id)
			return fmt.Sprintf("device.source.name == %q", sources[id].Record.GetName()), nil
		}
		for _, d := range selected {
			if r := d.Record; takes(d, w) && (strings.EqualFold(word, r.GetName()) || strings.EqualFold(word, r.GetId())) {
				s.Devices = append(s.Devices, r.GetId())
				return fmt.Sprintf("device.id == %q", r.GetId()), nil
			}
		}
		return "", notOfClass(word, w)
	})
}

// scopeOf fills in s with a selector as a standing job signs it. Machines cannot check a
// search, so with one the scope is all machines, which controllers narrow.
func scopeOf(s *jobv1.Scope, saved map[string]string, words []string, add addName) (*jobv1.Scope, error) {
	var terms []string
	for _, word := range words {
		kind, name, _ := strings.Cut(word, ":")
		switch query := cmp.Or(saved[word], word); {
		case search.Group(word) != nil && kind == "tag":
			s.Tags = append(s.Tags, name)
			terms = append(terms, fmt.Sprintf("%q in device.tags", name))
		case search.Group(word) != nil && kind == "site":
			s.Sites = append(s.Sites, name)
			terms = append(terms, fmt.Sprintf("device.site == %q", name))
		case search.Group(word) != nil:
			s.Customers = append(s.Customers, name)
			terms = append(terms, fmt.Sprintf("device.customer == %q", name))
		case search.IsExpression(query):
			s.All = true
			terms = append(terms, query)
		case saved[word] != "":
			return nil, fault.New(fault.Invalid, "the saved search %q is free text, which a continuous job cannot follow", word).Try("a tag, or a CEL expression")
		default:
			term, err := add(s, word)
			if err != nil {
				return nil, err
			}
			terms = append(terms, term)
		}
	}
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
